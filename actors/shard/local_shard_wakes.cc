// LocalShard: wakes the actors whose time has come, and cold ones for one-way calls, no faster than
// the node can take them (P6.13).
#include <algorithm>
#include <utility>

#include "troupe/actors/shard/local_shard.h"

namespace troupe {
namespace {

constexpr size_t kWokenAtOnce = 256;  // So that one Tick() does not block the event loop.
// So many wakes of a worker may be under way. Calls wait behind them.
constexpr size_t kOpenWakesMax = 1024;
constexpr size_t kOpenWakesFromDiskMax = 96;
constexpr size_t kOpenWakesByLettersMax = 512;  // More, because letters wait in memory.
constexpr size_t kBusyWhileMemoryIsLow = 32;    // Actors of a shard.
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
  limit(store().partial() ? kOpenWakesFromDiskMax : kOpenWakesMax,
        owner_.open_wakes.count(OpenWakes::kShard));
  if (open_wakes_.count(OpenWakes::kShard) == 0)
    most = std::max<size_t>(most, 1);  // No shard waits for another.
  if (store().partial() && owner_.memory().level() >= MemoryLevel::kLow)
    limit(kBusyWhileMemoryIsLow, cold_.loading() + activations_.looked_after());
  if (now < wake_refused_ + kRefusalCounts)
    limit(kShortQueue, owner_.slice().waiting() + owner_.disk().open_reads());
  if (most == 0 && now < woke_ + kOneAtLeastEvery) return 0;
  woke_ = now;
  return std::max<size_t>(most, 1);
}

bool LocalShard::MayTell(ActorView target) const {
  if (open_wakes_.count(OpenWakes::kLetter) == 0) return true;
  const size_t most = kOpenWakesByLettersMax >> static_cast<int>(owner_.memory().level());
  return owner_.open_wakes.count(OpenWakes::kLetter) < most || IsInUse(target);
}

// A wake is under way until the actor is read, has had its slice, and the replicas have its change.
// It does not wait for the end of a turn that waits.
void LocalShard::BeginWake(const ActorId& actor, OpenWakes::By cause,
                           kj::Function<void(Activation&)> wake) {
  const std::pair counted(open_wakes_.Add(cause), owner_.open_wakes.Add(cause));
  Activate(actor, [this, wake = kj::mv(wake), counted](Activation& woken) mutable {
    wake(woken);
    auto has_run = kj::evalLater([&slice = owner_.slice()]() -> kj::Promise<void> {
      return slice.saturated() ? slice.NextLook(TurnSlice::Actor::kHasRun) : kj::READY_NOW;
    });
    wake_ends_.add(has_run.then([this, counted] {
      Hold({next_batch.number}, [this, counted](bool safe) {
        if (safe && channels_ != nullptr) owner_.DeliverSoon(shard_);
      });
    }));
  });
}

void LocalShard::WakeDue() {
  const absl::Time now = owner_.WallNow();
  // If the wall clock was set back, it may have been ahead when due times were calculated. So
  // calculate all due times again.
  const absl::Duration offset = now - host_.clock().Now();
  if (std::exchange(wall_offset_, offset) > offset + kSetBack) {
    wakes_.List(now);
  }
  if (wakes_.next() > now || !MayChange()) return;
  for (const ActorId& actor : wakes_.TakeDue(now, AllowWakes()))
    BeginWake(actor, OpenWakes::kShard, [](Activation& woken) { woken.Wake(); });
  wakes_.ListMore(now);
}

}  // namespace troupe
