// ToldSeen: remembers which calls made with Tell() an observer, that is, an object in a client
// program, has received (docs/protocol.md P6.14). After a failover, the new primary of the calling
// actor may repeat such a call, but the observer must not run the call again.
//
// Does no I/O and reads no clock. Not thread-safe. For each calling actor, remembers only the calls
// of its last turn (the run of one method). The calls of one actor arrive in order, also when it
// repeats them, because it then begins with the oldest unanswered one. So a call of an earlier turn
// is always a repeat.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>

#include "troupe/actors/calls/call_id.h"

namespace troupe {

// How many calling actors are remembered for each observer. If there are more, the actor that has
// been silent longest is forgotten. If this actor then repeats a call, the call runs again.
inline constexpr size_t kToldSeenMax = 4096;

class ToldSeen {
 public:
  // Remembers a call that was made with Tell(). Returns true if the call is new, false if the
  // observer has received it before.
  bool Take(const ActorCall& call);

  size_t size() const { return last_.size(); }

 private:
  struct TurnNumber {
    uint64_t lineage = 0;
    uint64_t turn = 0;
    auto operator<=>(const TurnNumber&) const = default;
  };
  struct Last {
    TurnNumber turn;
    std::set<Id128> ids;  // Ids of the Tell() calls that came from this turn.
    uint64_t taken = 0;   // Key in by_age_. Highest for the actor that has called last.
  };

  std::map<ActorId, Last> last_;
  std::map<uint64_t, ActorId> by_age_;
  uint64_t next_ = 1;
};

}  // namespace troupe
