// LongTurn: a method that an actor has been running for long. LongestWait: a call that has been
// waiting.
#pragma once

#include <string>

#include "absl/time/time.h"

namespace troupe {

struct LongTurn {
  std::string text;  // The method and its actor.
  absl::Duration since;
};
inline constexpr absl::Duration kLongTurn = absl::Seconds(1);  // Shorter turns are not reported.

// The call that has waited longest for its turn or for its answer to be safe, among those looked
// at.
struct LongestWait {
  absl::Duration time;
  std::string where;  // With the cause, as far as it is known.
};

inline constexpr absl::Duration kLongWait =
    absl::Milliseconds(500);  // Shorter ones are not reported.

}  // namespace troupe
