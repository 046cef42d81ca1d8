// TeamWatchdog: decides when a team that saves no step is taken to hang.
//
// The ranks' messages do not pass troupe, so it cannot see a deadlock or a broken connection
// between living ranks. Nor can it tell them from a long computation. So the limit is generous, and
// grows with each restart that it causes, until any honest phase fits.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"

namespace troupe {

struct TeamWatchdog {
  static constexpr uint32_t kHangsMax = 3;  // In a row. The next one fails the team.

  absl::Duration Silence(absl::Time epoch_began, absl::Time now) const {
    return now - std::max(saved_at, epoch_began);
  }
  // `chosen` is TeamOptions::hang_limit.
  absl::Duration Limit(absl::Duration chosen) const {
    if (chosen > absl::ZeroDuration()) return chosen;
    // The first step may be that of the set-up, which says nothing about the others.
    const auto first = steps < 2 ? absl::Hours(24) : std::max(absl::Minutes(10), 10 * longest);
    return first * (1 << (2 * std::min(hangs, kHangsMax)));
  }
  void OnStep(absl::Time epoch_began, absl::Time now) {
    longest = std::max(longest, Silence(epoch_began, now));
    saved_at = now;
    steps = std::min<uint32_t>(steps + 1, 2);
    hangs = 0;
  }

  absl::Time saved_at = absl::UnixEpoch();
  absl::Duration longest = absl::ZeroDuration();  // That a step has taken.
  uint32_t steps = 0;                             // Counts to 2.
  uint32_t hangs = 0;                             // Since the last step.
};

}  // namespace troupe
