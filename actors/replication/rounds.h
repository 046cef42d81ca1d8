// Rounds: the frames that the primaries of one worker send to one other process, and the batches in
// them that it has yet to acknowledge (docs/protocol.md P3.33).
//
// Does no I/O and reads no clock. A *round* is a frame with batches and its answer. The answer
// names only the frame and the exceptions, so this class remembers which batches each frame had,
// and turns the answer into a Receipt for each of them.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/actors/replication/replica_frame.h"

namespace troupe {

// Says that another replica has applied a batch, and so all earlier ones of the epoch.
struct Receipt {
  ShardId shard;
  // False if the batch is durable and not on the replica's disk yet. A second receipt follows.
  bool kept;
  bool no_room;  // The replica's disk is full.
  Epoch epoch;
  uint64_t seq;
  uint64_t request;  // See BatchHead.
};

class Rounds {
 public:
  Rounds(ReplicaId target, FrameWriter::Send send);
  Rounds(const Rounds&) = delete;
  Rounds& operator=(const Rounds&) = delete;

  void Add(const ReplicaMessage& message) { frame_.Add(message); }
  void Add(const BatchHead& head, std::string_view updates);
  // Sends what was added. A frame with batches gets an answer.
  void Flush();
  // Sends a frame that gets an answer, even if it has no batches. Returns the frame's number.
  uint64_t Ask();
  // Calls `take` for each batch that `answer` acknowledges. It must not add batches.
  void OnAnswer(const ReplicaFrame& answer, absl::FunctionRef<void(const Receipt&)> take);
  // Forgets all frames, because their link has ended. The primaries must send their batches again.
  void Disconnect();

  ReplicaId target() const { return target_; }
  size_t unsent_bytes() const { return frame_.bytes(); }
  // True from Add() of a batch until the answer that says whether it was taken.
  bool under_way() const { return !untaken_.empty(); }

 private:
  struct Sent {
    uint64_t frame;
    Receipt receipt;
  };

  const ReplicaId target_;
  FrameWriter frame_;
  // Numbers never begin again, so that no answer from an earlier link fits a later frame.
  uint64_t next_number_ = 1;
  // Both are in the order of sending. The worker adds batches only while no round is under way.
  std::vector<Sent> untaken_, unwritten_;
};

}  // namespace troupe
