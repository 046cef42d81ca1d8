#include "troupe/membership/map/bug.h"

#include <algorithm>

namespace troupe {

void ConvictIfNamedBefore(Bug& crash, std::span<const Bug> earlier) {
  const auto names_the_same_run = [&crash](const Bug& other) {
    return (other.blame == CrashBlame::kWasRunning || other.blame == CrashBlame::kWasOnTrial) &&
           other.boot != crash.boot && other.build == crash.build &&
           other.IsRecentCrash(crash.crashed_at()) && other.type == crash.type &&
           other.key == crash.key && other.place == crash.place &&
           (other.call == crash.call || crash.caller == Caller::kAnonymous);
  };
  if (crash.blame != CrashBlame::kWasOnTrial || std::ranges::none_of(earlier, names_the_same_run))
    return;
  crash.blame = CrashBlame::kConvicted;
  crash.suspects.clear();
}

}  // namespace troupe
