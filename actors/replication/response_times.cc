#include "troupe/actors/replication/response_times.h"

#include <algorithm>

namespace troupe {
namespace {

constexpr absl::Duration kWindow = absl::Seconds(5);
constexpr int kTimesSlowest = 4;  // Limit() is this many times the slowest recent answer.
constexpr int kFalseAlarmsMax = 4;
constexpr absl::Duration kAlarmsForgotten = absl::Minutes(1);
// The longest time that a primary waits for an answer of another copy. Waiting longer is useless:
// if the copy's node is dead, gossip has detected that by then.
constexpr absl::Duration kLimitMax = absl::Seconds(3);

}  // namespace

void ResponseTimes::OnAnswer(absl::Time now, CopyId from, absl::Duration took) {
  Times& times = times_[from];
  if (times.given_up) {
    times.given_up = false;
    if (now > times.last_alarm + kAlarmsForgotten) times.false_alarms = 0;
    times.false_alarms = std::min(times.false_alarms + 1, kFalseAlarmsMax);
    times.last_alarm = now;
  }
  if (now >= times.window_began + kWindow) {
    const bool adjacent = now < times.window_began + 2 * kWindow;
    times.slowest_before = adjacent ? times.slowest : absl::ZeroDuration();
    times.slowest = absl::ZeroDuration();
    times.window_began = now;
  }
  times.slowest = std::max(times.slowest, took);
}

void ResponseTimes::OnGivenUp(CopyId copy) { times_[copy].given_up = true; }

absl::Duration ResponseTimes::Slowest(CopyId copy) const {
  const auto found = times_.find(copy);
  if (found == times_.end()) return absl::ZeroDuration();
  return std::max(found->second.slowest, found->second.slowest_before);
}

absl::Duration ResponseTimes::Limit(absl::Time now, CopyId copy, absl::Duration least) const {
  const auto found = times_.find(copy);
  if (found == times_.end()) return least;
  const Times& times = found->second;
  absl::Duration limit =
      std::max(least, kTimesSlowest * std::max(times.slowest, times.slowest_before));
  if (now <= times.last_alarm + kAlarmsForgotten) limit *= 1 << times.false_alarms;
  return std::max(least, std::min(limit, kLimitMax));
}

}  // namespace troupe
