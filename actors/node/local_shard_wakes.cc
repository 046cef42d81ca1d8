// LocalShard: wakes the actors whose time has come, no faster than the node can take them (P6.13).
#include <algorithm>
#include <utility>

#include "troupe/actors/node/local_shard.h"

namespace troupe {
namespace {

constexpr size_t kWokenAtOnce = 256;         // So that one Tick() does not block the event loop.
constexpr size_t kWokenFromDiskAtOnce = 32;  // The reads of calls wait behind theirs.
constexpr size_t kShortQueue = 8;
constexpr absl::Duration kRefusalCounts = absl::Seconds(5);
constexpr absl::Duration kOneAtLeastEvery = absl::Seconds(1);
// If the wall clock is set back by more than this, the shard calculates all wake times
// again.
constexpr absl::Duration kSetBack = absl::Seconds(1);

}  // namespace

// Millions may be due at once. While memory is low, they stay on disk until the shard has little
// else to do. After a refusal, the next turns are likely to be refused, too. So they must not take
// the worker's time from the actors that can end the shortage.
size_t LocalShard::AllowWakes() {
  if (!MayChange()) return 0;
  const absl::Time now = host_.clock().Now();
  size_t most = kWokenAtOnce;
  const auto limit = [&most](size_t room, size_t used) {
    most = std::min(most, room - std::min(room, used));
  };
  if (store().partial() && worker_.memory().level() >= MemoryLevel::kLow) {
    limit(kWokenFromDiskAtOnce, cold_.loading() + activations_.looked_after());
  } else if (store().partial()) {
    limit(kWokenFromDiskAtOnce, std::min(kWokenFromDiskAtOnce - 1, cold_.loading()));
  }
  if (now < wake_refused_ + kRefusalCounts)
    limit(kShortQueue, worker_.slice().waiting() + worker_.disk().open_reads());
  if (most == 0 && now < woke_ + kOneAtLeastEvery) return 0;
  woke_ = now;
  return std::max<size_t>(most, 1);
}

void LocalShard::WakeDue() {
  const absl::Time now = worker_.WallNow();
  // If the wall clock was set back, it may have been ahead when due times were calculated. So
  // calculate all due times again.
  const absl::Duration offset = now - host_.clock().Now();
  if (std::exchange(wall_offset_, offset) > offset + kSetBack) {
    wakes_.List(now);
  }
  if (wakes_.next() > now || !MayChange()) return;
  for (const ActorId& actor : wakes_.TakeDue(now, AllowWakes()))
    Activate(actor, [](Activation& woken) { woken.Wake(); });
  wakes_.ListMore(now);
}

}  // namespace troupe
