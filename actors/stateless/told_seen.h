// ToldSeen: remembers which calls made with Tell() an observer, that is, an object in a client
// program, has received (docs/protocol.md P6.14). After a failover, the new primary of the calling
// actor may retry such a call, but the observer must not run the call again.
//
// Does no I/O and reads no clock. Not thread-safe. The letters of one actor arrive in order, also
// when it retries them, because it then begins with the oldest unanswered one. So the number of its
// last letter is enough. Numbers can be compared only under one sender id (docs/channels.md C2),
// because the same actor begins with lower numbers in a new cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "troupe/actors/calls/call_id.h"

namespace troupe {

// How many calling actors are remembered for each observer. If there are more, the actor that has
// been silent longest is forgotten. Its last number then counts for all forgotten and new actors of
// its shard. So the observer may miss a call that is this late, but runs none twice.
inline constexpr size_t kToldSeenMax = 4096;

class ToldSeen {
 public:
  // Remembers a call that was made with Tell(). Returns true if the call is new, false if the
  // observer has received it before.
  bool Take(const ActorCall& call);

  size_t size() const { return last_.size(); }

 private:
  using Caller = std::pair<uint64_t, ActorId>;   // With the sender id of its shard.
  using Number = std::pair<uint64_t, uint64_t>;  // The epoch and the counter.
  struct Last {
    Number number;
    uint64_t taken = 0;  // Key in by_age_. Highest for the actor that has called last.
  };

  std::map<Caller, Last> last_;
  std::map<uint64_t, Caller> by_age_;
  std::map<uint64_t, Number> forgotten_;  // The highest of each shard, by its sender id.
  uint64_t next_ = 1;
};

}  // namespace troupe
