// TurnLog: the turns of all actors in a harness, for checks in tests and for the output of a failed
// test. A turn is one run of a method, a timer, a reminder or a notice by an actor.
//
// The log keeps only the last kTurnsKept turns. It is not thread-safe. All times are virtual.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe::testing {

inline constexpr size_t kTurnsKept = 10'000;

class TurnLog {
 public:
  using Number = uint64_t;

  // kCall: an actor runs a method for a caller. kOwn: the actor runs without a caller, for a timer,
  // a reminder, a notice, OnActivate or OnDeactivate.
  enum class Kind : uint8_t { kCall, kOwn };

  // `what` is the call as text, such as "add(by = 2)".
  Number Begin(absl::Time now, Kind kind, const ActorId& actor, std::string actor_name,
               std::string what);
  void End(Number number, absl::Time now, std::string how);
  // Records the state that Save() wrote after the call or timer with this number.
  void Saved(Number number, std::string state);

  // Returns the calls that the actor has received, in the order in which they began.
  std::vector<std::string> CallsOf(const ActorId& actor) const;
  bool HasOpenSince(absl::Time time) const;
  // DescribeOpen() returns one line for each call or timer that has not ended. DescribeLast()
  // returns one line for each of the last `most` calls and timers.
  std::string DescribeOpen(absl::Time now) const;
  std::string DescribeLast(absl::Time start, size_t most) const;

 private:
  struct Entry {
    Number number;
    absl::Time begun;
    Kind kind;
    ActorId actor;
    std::string actor_name, what;
    std::string end = {};    // How the call or timer ended; empty while it runs.
    std::string state = {};  // What Save() wrote, or empty.
  };
  Entry* Find(Number number);

  std::deque<Entry> entries_;  // The entries have consecutive numbers.
  Number next_ = 1;
};

}  // namespace troupe::testing
