// NeededTimes: learns how much time a call that has waited long must have left.
//
// A standing queue gives each call its turn just before its deadline, so all would fail halfway.
// When one does, later calls of its method need twice the time that it had (docs/channels.md C20).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/time/time.h"

namespace troupe {

class NeededTimes {
 public:
  using Method = std::pair<uint64_t, uint16_t>;  // The ids of its interface and its own.

  void OnTimeRanOut(absl::Time now, Method method, absl::Duration took) {
    Need& need = needs_[method];
    need = {std::max(2 * took, now < need.until ? need.time : absl::ZeroDuration()),
            now + kNeedLasts};
  }
  bool IsTooLittle(absl::Time now, Method method, absl::Duration left) {
    const auto need = needs_.find(method);
    if (need == needs_.end() || now >= need->second.until || left >= need->second.time)
      return false;
    need->second.until = now + kNeedLasts;
    return true;
  }

 private:
  struct Need {
    absl::Duration time;
    absl::Time until = absl::InfinitePast();
  };
  static constexpr absl::Duration kNeedLasts = absl::Seconds(10);  // After it was last used.

  std::map<Method, Need> needs_;
};

}  // namespace troupe
