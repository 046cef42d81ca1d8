// OwedAnswers: the acknowledgements that the replicas of one worker may send only when the
// write-ahead log has what they acknowledge (docs/protocol.md P3.19, P3.33).
//
// Does no I/O. Each waits for one entry of the log, which is given by a number that rises with each
// entry. That entry is an unfinished write of a replica, so the limit of those writes also limits
// this queue. `Link` identifies the link on which a frame has arrived.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "troupe/actors/replication/replica_effects.h"
#include "troupe/actors/replication/replica_frame.h"
#include "troupe/actors/state/replica_mutations.h"

namespace troupe {

template <typename Link>
class OwedAnswers {
 public:
  // Notes that the durable batches of the frame `asked` are in the log up to `entry`.
  void Add(uint64_t entry, Link link, const FrameHead& asked) {
    frames_.push_back({entry, link, asked.target, asked.number});
  }
  void Add(uint64_t entry, ReplicaEffects::Outgoing ack) {
    acks_.push_back({entry, std::move(ack)});
  }
  void Forget(Link link) {
    std::erase_if(frames_, [link](const OwedFrame& owed) { return owed.link == link; });
  }

  // Called when the log is flushed up to `entry`. Calls answer(Link, FrameHead) at most once for
  // each link, and send(const ReplicaEffects::Outgoing&) for each Ack. Neither may call this
  // object.
  void OnFlushed(uint64_t entry, auto answer, auto send) {
    const auto waits = [entry](const auto& owed) {
      return owed.entry > entry && !Mutated(kAnsweredBeforeFlush);
    };
    const auto end = std::ranges::find_if(frames_, waits);
    for (auto owed = frames_.begin(); owed != end; ++owed) {
      // The answer to a later frame of the link covers this one.
      if (std::ranges::find(owed + 1, end, owed->link, &OwedFrame::link) != end) continue;
      answer(owed->link, FrameHead{.target = owed->target, .written = owed->number});
    }
    frames_.erase(frames_.begin(), end);
    auto owed = acks_.begin();
    for (; owed != acks_.end() && !waits(*owed); ++owed) send(owed->ack);
    acks_.erase(acks_.begin(), owed);
  }

 private:
  struct OwedFrame {
    uint64_t entry;
    Link link;
    ReplicaId target;
    uint64_t number;
  };
  struct OwedAck {
    uint64_t entry;
    ReplicaEffects::Outgoing ack;
  };

  std::vector<OwedFrame> frames_;
  std::vector<OwedAck> acks_;
};

}  // namespace troupe
