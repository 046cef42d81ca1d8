#include "troupe/actors/shard/wake_window.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// The delay that wakes may cause is twice the time of the fastest, because each may have to wait
// for the flush before its own, but within these limits. With less than a tick, the worker would
// often run out of work.
constexpr absl::Duration kWakeDelayMin = absl::Milliseconds(10);
constexpr absl::Duration kWakeDelayMax = absl::Milliseconds(20);
// On a disk whose flushes vary much, most wakes look late, and the window stays at its smallest.
// Ordinary reminders must not fall behind there.
constexpr double kWakeWindowMin = 8;
constexpr double kWakeWindowMax = 1024;
// The change of the window for each wake. A whole window of late wakes halves it.
constexpr double kWakeWindowFalls = 0.5;
constexpr double kWakeWindowRises = 0.125;
constexpr absl::Duration kWakesAreSlowerAfter = absl::Seconds(2);
constexpr absl::Duration kWakePeriod = absl::Milliseconds(250);
// So that a single reminder of one shard does not wait behind the floods of the others.
constexpr absl::Duration kWakeOutOfTurnAfter = absl::Seconds(1);
// After such a pause, the next wakes may be of quite another kind.
constexpr absl::Duration kWakesForgottenAfter = absl::Seconds(1);

}  // namespace

size_t WakeWindow::Room() const {
  const auto size = static_cast<size_t>(size_);
  return size - std::min(size, open_now_ + open_before_);
}

size_t WakeWindow::Allow(absl::Time now, int64_t tick, ShardId shard, absl::Time last) {
  if (now >= period_ends_) {
    period_ends_ = now + kWakePeriod;
    ++period_;
    open_before_ = std::exchange(open_now_, 0);
  }
  if (now > last_wake_ + kWakesForgottenAfter) {
    size_ = kFirstSize;
    std::ranges::fill(paths_, Path());
  }
  if (std::exchange(tick_, tick) != tick) {
    if (!std::exchange(later_shard_waits_, false)) first_shard_ = 0;
    has_extra_ = true;
  }
  const bool has_turn = shard >= first_shard_;
  if (has_turn && Room() > 0) return Room();
  later_shard_waits_ |= has_turn;
  return now >= last + kWakeOutOfTurnAfter && std::exchange(has_extra_, false) ? 1 : 0;
}

WakeWindow::Wake WakeWindow::Begin(absl::Time now, ShardId shard) {
  last_wake_ = now;
  const bool fills = Room() == 1;
  ++open_now_;
  if (fills) {
    last_full_ = now;
    first_shard_ = shard + 1;
  }
  return {now, period_};
}

void WakeWindow::OnSafe(absl::Time now, const Wake& wake, StorageMedium medium) {
  last_safe_ = now;
  Measure(now, wake, medium);
}

void WakeWindow::OnSafeAtOnce(absl::Time now, const Wake& wake) {
  if (now > last_safe_ + kWakesForgottenAfter) Measure(now, wake, StorageMedium::kMemory);
}

void WakeWindow::Measure(absl::Time now, const Wake& wake, StorageMedium medium) {
  const absl::Duration took = now - wake.began;
  Path& path = paths_[static_cast<size_t>(medium)];
  const absl::Duration fastest = path.fastest = std::min(path.fastest, took);
  if (took <= fastest + std::clamp(2 * fastest, kWakeDelayMin, kWakeDelayMax)) {
    path = {fastest};
    // A window that was not full says nothing about a larger one.
    if (last_full_ >= wake.began) size_ = std::min(size_ + kWakeWindowRises, kWakeWindowMax);
  } else if (size_ > kWakeWindowMin) {
    size_ = std::max(size_ - kWakeWindowFalls, kWakeWindowMin);
  } else {
    path.late_since = std::min(path.late_since, now);
    path.fastest_late = std::min(path.fastest_late, took);
    // So few wakes are not the cause. A disk has become slower, or the callers fill the queues.
    if (now >= path.late_since + kWakesAreSlowerAfter) path = {path.fastest_late};
  }
}

void WakeWindow::End(const Wake& wake) {
  if (wake.period == period_) --open_now_;
  if (wake.period + 1 == period_) --open_before_;
}

}  // namespace troupe
