// ReplicaFrame: one frame between the replicas on a worker and those on another node
// (docs/protocol.md P3.33). FrameWriter builds such frames.
//
// Does no I/O. A frame is a flat head and a body. Numbers are little-endian. The body has these
// parts, whose sizes the head gives:
//
//   messages    see replica_message.h
//   batches     each a BatchHead and its updates, without padding
//   exceptions  in an answer: the batches of the frame `taken` that it does not acknowledge, as
//               ascending indexes of 32 bits
//
// Errors: reading throws FAILED if the bytes are malformed, which ends the link.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/actors/replication/replica_message.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {

struct FrameHead {
  // A later version may add fields at the end, which a reader skips if it does not know them.
  uint16_t head_bytes = sizeof(FrameHead);

  // ---- The state of the sender, in every frame.
  uint8_t worker = 0;
  uint8_t memory = 0;   // A MemoryLevel (P3.26).
  uint8_t no_room = 0;  // Its disk is full.
  // These four, and those at the end of the head, are a HealthReport (P3.25).
  uint8_t late = 0;  // `late_micros` is above 50 ms.
  uint8_t your_disk = 0;
  uint8_t your_network = 0;
  uint32_t write_micros = 0;

  // ---- The parts of the body.
  uint32_t message_bytes = 0;
  uint32_t batch_bytes = 0;
  uint32_t exceptions = 0;

  // ---- The round. An answer repeats `target` and `stamp` of the frame that it answers.
  ReplicaId target = 0;  // The process for which the batches are meant (P3.2).
  int64_t stamp = 0;     // The time of sending, by the sender's clock in nanoseconds.
  uint64_t number = 0;   // If not 0, the receiver must answer.
  // In an answer: the batches of the frame with this number are applied, but for the exceptions.
  uint64_t taken = 0;
  // In an answer: the durable batches that were taken from the frames up to this one are on disk.
  uint64_t written = 0;

  // ---- The head of 1.0.0-rc.1 ends here. What a sender lacks of the rest reads as 0.
  uint64_t memory_limit_bytes = 0;  // The budget of the sender, or 0 if it has none (P3.26).
  // The rest of the HealthReport.
  uint32_t late_micros = 0;
  uint8_t busy_percent = 0;
  uint8_t comparable = 0;
  // For how long the receiver shall note its changes, because an archiver has asked the sender.
  uint16_t notes_seconds = 0;
};

// For in-sync replicas, and for learners that have their snapshot. A replica applies batches in
// order, each in one step when it has all chunks.
struct BatchHead {
  ShardId shard = 0;
  uint32_t bytes = 0;  // Of the updates. FrameWriter sets it.
  uint64_t lineage = 0;
  Epoch epoch = 0;
  // Batch 1 is the reconciliation, which brings all replicas to the same state (P3.9). Later
  // batches have the changes that the actors' methods have made.
  uint64_t seq = 0;
  uint64_t mark = 0;     // Every in-sync replica has all batches of the epoch up to this one.
  uint64_t request = 0;  // Number of the last ReportRequest to the receiver.
  uint32_t chunk = 0;
  uint32_t chunks = 1;
  uint64_t durable = 0;  // 1 if the primary waits until the batch is on the receiver's disk.
};

// A batch as its receiver sees it.
struct Batch {
  BatchHead head;
  std::string_view updates;  // Nobody has checked these bytes yet.
  ReplicaId primary = 0;
  ReplicaId target = 0;  // These two are from the frame's head.
  int64_t stamp = 0;
  bool answered = false;  // Its frame gets an answer, which can acknowledge the batch.
};

// What the answer to a frame must say about its batches.
struct TakenBatches {
  std::vector<uint32_t> exceptions;
  bool durable = false;  // A second answer is due when the log has them.
};

class ReplicaFrame {
 public:
  explicit ReplicaFrame(std::string_view bytes);  // Borrows them.
  static std::string Join(const FrameHead& head, std::string_view body);

  const FrameHead& head() const { return head_; }
  std::string_view exceptions() const { return exceptions_; }

  // Calls take(const ReplicaMessage&, size_t bytes) for each message.
  template <typename Take>
  void TakeMessages(Take take) const {
    for (std::string_view rest = messages_; !rest.empty();) {
      const size_t before = rest.size();
      const ReplicaMessage message = ReplicaMessage::Take(rest);
      take(message, before - rest.size());
    }
  }
  // Calls take(const Batch&) for each batch. It returns true if the frame's answer acknowledges the
  // batch. `from` is the sender of the frame.
  template <typename Take>
  TakenBatches TakeBatches(ReplicaId from, Take take) const {
    TakenBatches taken;
    Batch batch{{}, {}, from, head_.target, head_.stamp, head_.number != 0};
    std::string_view rest = batches_;
    for (uint32_t index = 0; !rest.empty(); ++index) {
      if (!TakeFlat(rest, batch.head) || !TakeBytes(rest, batch.head.bytes, batch.updates))
        Refuse();
      if (take(batch)) {
        taken.durable |= batch.head.durable != 0;
      } else {
        taken.exceptions.push_back(index);
      }
    }
    return taken;
  }

 private:
  [[noreturn]] static void Refuse();

  FrameHead head_;
  std::string_view messages_, batches_, exceptions_;
};

class FrameWriter {
 public:
  // Gets each finished frame. It may add the sender's state to the head, and must not keep `body`.
  using Send = std::function<void(FrameHead& head, std::string_view body)>;
  explicit FrameWriter(Send send) : send_(std::move(send)) {}

  // If the frame would become too large, these two first send it, and begin another.
  void Add(const ReplicaMessage& message);
  void Add(BatchHead head, std::string_view updates);
  // Sends the frame, even if its body is empty.
  void Flush(FrameHead head = {}, std::span<const uint32_t> exceptions = {});
  // Sends the frame as the answer to the frame `asked`.
  void Answer(const FrameHead& asked, const TakenBatches& taken) {
    Flush({.target = asked.target, .stamp = asked.stamp, .taken = asked.number}, taken.exceptions);
  }
  void Clear();

  size_t bytes() const { return messages_.size() + batches_.size(); }

 private:
  Send send_;
  std::string messages_, batches_;
};

}  // namespace troupe
