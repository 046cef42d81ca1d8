// ClusterClock: the cluster's time, which is the time of day that the clocks of most nodes show.
//
// A node takes every time of day that it stores or decides by from here, and never from
// Clock::WallNow(). So a node whose own clock is a year ahead runs no reminder early, and erases no
// actor. Membership finds the cluster's time (docs/protocol.md P9), and the node passes it to the
// ClusterClock of each of its event loops. On a loop outside a node, a ClusterClock shows the
// machine's own wall clock.
//
// Each event loop has one, which is used only on that loop.
#pragma once

#include <algorithm>
#include <optional>

#include "absl/time/time.h"
#include "troupe/runtime/host.h"

namespace troupe {

// A smaller change of a clock is an ordinary correction, as by NTP. A larger one is a jump.
inline constexpr absl::Duration kClockJump = absl::Seconds(1);

// Times are kept as offsets from the monotonic Clock::Now(), so that they go on by themselves,
// whatever happens to the machine's wall clock.
struct ClockSetting {
  std::optional<absl::Duration> offset;  // If not set, the machine's wall clock is used as it is.
  bool is_own = false;                   // The machine's wall clock shows this time, too.
  // The offset before a jump of the time. It is set until the jump is confirmed, and nothing
  // expires meanwhile.
  std::optional<absl::Duration> before_jump;
  // Most clocks show another time. The cluster will follow them if they stay there.
  bool will_jump = false;
};

class ClusterClock {
 public:
  static ClusterClock& Of(Host& host) { return host.services().Get<ClusterClock>(host); }
  explicit ClusterClock(Host& host) : clock_(host.clock()) {}

  absl::Time Now() const {
    if (!setting_.offset) return clock_.WallNow();
    const absl::Time time = clock_.Now() + *setting_.offset;
    if (!setting_.is_own) return time;
    const absl::Time own = clock_.WallNow();
    return absl::AbsDuration(own - time) < kClockJump ? own : time;
  }
  // Returns Now(), or the time by the clock before an unconfirmed jump if that is later. An age
  // that is counted from this time is not too high, whichever of the two turns out to be right.
  absl::Time Latest() const {
    return setting_.before_jump ? std::max(Now(), clock_.Now() + *setting_.before_jump) : Now();
  }
  // Returns false while the time is too doubtful to erase anything by it.
  bool MayExpire() const { return !setting_.before_jump && !setting_.will_jump; }
  // Returns how far the machine's wall clock is ahead of Now().
  absl::Duration OwnClockAhead() const { return clock_.WallNow() - Now(); }

  const ClockSetting& setting() const { return setting_; }
  void Set(const ClockSetting& setting) { setting_ = setting; }

 private:
  const Clock& clock_;
  ClockSetting setting_;
};

}  // namespace troupe
