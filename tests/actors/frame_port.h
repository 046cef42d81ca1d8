// FramePort: sends and receives the frames with batches for one replica in a test, as a worker does
// for all its replicas. The test carries the frames, and may lose, repeat or delay them.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "troupe/actors/replication/owed_answers.h"
#include "troupe/actors/replication/rounds.h"
#include "troupe/actors/replication/shard_replica.h"

namespace troupe {

class FramePort {
 public:
  using Post = std::function<void(ReplicaId to, std::string frame)>;
  FramePort(ShardReplica& replica, Post post) : replica_(replica), post_(std::move(post)) {}

  // Unlike a worker, this does not wait for the answer to the last frame.
  void SendBatches(absl::Time now, ReplicaId peer, ReplicaEffects& out) {
    now_ = now;
    replica_.CollectFor(now, RoundsWith(peer), out);
    RoundsWith(peer).Flush();
  }

  void Receive(absl::Time now, ReplicaId from, std::string_view bytes, ReplicaEffects& out) {
    const ReplicaFrame frame(bytes);
    const TakenBatches taken = frame.TakeBatches(from, [&](const Batch& batch) {
      const bool counts = replica_.OnBatch(now, batch, out);
      if (counts) on_applied(batch);
      return counts;
    });
    NoteWrites(out);
    if (frame.head().number != 0) WriterTo(from).Answer(frame.head(), taken);
    if (taken.durable) owed_.Add(last_entry_, from, frame.head());
    RoundsWith(from).OnAnswer(frame, [&](const Receipt& receipt) {
      on_receipt(from, receipt);
      replica_.OnReceipt(now, from, receipt, out);
    });
  }

  void Reconnect(ReplicaId peer) {
    RoundsWith(peer).Disconnect();
    replica_.OnPeerConnected(peer);
  }

  // Takes the messages out of `out` that must wait for the disk.
  void HoldBack(ReplicaEffects& out) {
    NoteWrites(out);
    std::erase_if(out.send, [this](const ReplicaEffects::Outgoing& outgoing) {
      if (outgoing.after_flush) owed_.Add(last_entry_, outgoing);
      return outgoing.after_flush;
    });
  }
  // Called with DiskWrite::number when an entry is on the disk.
  void OnFlushed(uint64_t entry, ReplicaEffects& out) {
    owed_.OnFlushed(
        entry, [this](ReplicaId to, FrameHead head) { WriterTo(to).Flush(head); },
        [&out](const auto& ack) {
          out.send.push_back({ack.to, ack.message});
        });
  }

  // For the checks of a test.
  std::function<void(const Batch&)> on_applied = [](auto&&...) {};
  std::function<void(ReplicaId from, const Receipt&)> on_receipt = [](auto&&...) {};

 private:
  FrameWriter::Send SendTo(ReplicaId to) {
    return [this, to](FrameHead& head, std::string_view body) {
      if (head.number != 0) head.stamp = absl::ToUnixNanos(now_);
      post_(to, ReplicaFrame::Join(head, body));
    };
  }
  FrameWriter WriterTo(ReplicaId to) { return FrameWriter(SendTo(to)); }
  Rounds& RoundsWith(ReplicaId peer) {
    return rounds_.try_emplace(peer, peer, SendTo(peer)).first->second;
  }
  void NoteWrites(const ReplicaEffects& out) {
    for (const DiskWrite& write : out.write) {
      if (write.kind == DiskWrite::Kind::kEntry) last_entry_ = write.number;
    }
  }

  ShardReplica& replica_;
  Post post_;
  absl::Time now_;
  std::map<ReplicaId, Rounds> rounds_;
  OwedAnswers<ReplicaId> owed_;
  uint64_t last_entry_ = 0;
};

// Returns a frame like `bytes`, in which `change` has changed the head of each batch.
inline std::string ChangeBatches(std::string_view bytes, std::function<void(BatchHead&)> change) {
  std::string changed;
  FrameWriter writer([&](FrameHead& head, auto body) { changed = ReplicaFrame::Join(head, body); });
  const ReplicaFrame frame(bytes);
  frame.TakeBatches(0, [&](Batch batch) {
    change(batch.head);
    writer.Add(batch.head, batch.updates);
    return true;
  });
  writer.Flush(frame.head());
  return changed;
}

}  // namespace troupe
