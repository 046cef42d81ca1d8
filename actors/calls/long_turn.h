// The reports in which operators see slow turns, unfinished runs and waiting calls. Plain values.
#pragma once

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// A turn that has been running for a long time.
struct LongTurn {
  std::string text;      // The method and its actor.
  absl::Duration since;  // For how long it has been running.
};
inline constexpr absl::Duration kLongTurn = absl::Seconds(1);  // Shorter turns are not reported.

// What an operator sees of a run that has not ended.
struct RunReport {
  Id128 id;  // Unique in the cluster, and the same on each primary.
  ActorId actor;
  std::string what;    // Such as "Account.pay on Account/ann" or "a reminder of Shop/s".
  absl::Duration age;  // For how long it has been running on this primary.
  // Empty unless it cannot go on without an operator or another build.
  std::string why_paused = {};
  std::string waits_for = {};  // One of its open steps. Empty if troupe knows of none.
  std::vector<std::string> effects = {};
  // Its call. `params` is empty for a reminder or notice.
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Payload params = {};
};

// The call that has waited longest so far, either for its turn or for its answer to be safe.
struct LongestWait {
  absl::Duration time;
  std::string where;  // With the cause, as far as it is known.
};

// Shorter waits are not reported.
inline constexpr absl::Duration kLongWait = absl::Milliseconds(500);

}  // namespace troupe
