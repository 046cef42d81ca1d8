#include "troupe/actors/shard/waker.h"
#include "troupe/actors/shard/wake_window.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

constexpr size_t kWokenAtOnce = 256;  // So that one tick does not block the event loop.
// How many wakes of a worker may be open. The limits are low, because calls wait behind the wakes.
constexpr size_t kOpenWakesMax = 1024;
constexpr size_t kOpenWakesFromDiskMax = 96;
// This limit is higher than the previous one, because letters that wait take memory. It is halved
// with each memory level.
constexpr size_t kOpenWakesByLettersMax = 512;
// While memory is low, cold actors stay on disk until fewer actors of their shard are busy.
constexpr size_t kBusyWhileMemoryIsLow = 32;
// After a refusal, the next turns are likely to be refused, too. They must not take the worker's
// time from the actors that can end the shortage. So for kRefusalCounts, actors are woken only
// while fewer than kShortQueue turns and reads wait on the worker.
constexpr absl::Duration kRefusalCounts = absl::Seconds(5);
constexpr size_t kShortQueue = 8;
constexpr absl::Duration kOneAtLeastEvery = absl::Seconds(1);  // So that no limit starves a shard.
constexpr absl::Duration kSetBack = absl::Seconds(1);  // Smaller steps of the clock are ignored.

// Counts in the window until it is destroyed.
struct WakeInWindow {
  WakeInWindow(std::shared_ptr<WakeWindow> of, absl::Time now, ShardId shard)
      : window(std::move(of)), wake(window->Begin(now, shard)) {}
  ~WakeInWindow() { window->End(wake); }
  KJ_DISALLOW_COPY(WakeInWindow);

  const std::shared_ptr<WakeWindow> window;
  const WakeWindow::Wake wake;
};

}  // namespace

OpenWakes::OpenWakes() : window_(std::make_shared<WakeWindow>()) {}

Waker::Waker(Owner& owner, ActivationShard& shard, const Activations& activations,
             const ShardDisk& disk, const OpenWakes& of_worker)
    : owner_(owner),
      shard_(shard),
      worker_(shard.worker),
      clock_(shard.host.clock()),
      activations_(activations),
      disk_(disk),
      of_worker_(of_worker),
      list_(shard.commits.store(), shard.commits.durable() ? &shard.cold : nullptr,
            [&shard] { shard.worker.OnEarlierWork(shard.id()); }),
      ends_(shard.host.log(), "waking failed") {}

void Waker::WakeDue() {
  const absl::Time now = worker_.WallNow();
  // If the clock was set back, it may have been ahead when the due times were calculated. So
  // calculate all of them again.
  const absl::Duration offset = now - clock_.Now();
  if (std::exchange(wall_offset_, offset) > offset + kSetBack) list_.List(now);
  if (list_.next() > now || !shard_.MayChange()) return;
  for (const ActorId& actor : list_.TakeDue(now, Allow()))
    Begin(actor, OpenWakes::kShard, [](Activation& woken) { woken.Wake(); });
  list_.ListMore(now);
}

size_t Waker::Allow() {
  if (!shard_.MayChange()) return 0;
  const absl::Time now = clock_.Now();
  const bool from_disk = shard_.commits.store().partial();
  size_t most = kWokenAtOnce;
  const auto limit = [&most](size_t room, size_t used) {
    most = std::min(most, room - std::min(room, used));
  };
  limit(from_disk ? kOpenWakesFromDiskMax : kOpenWakesMax, of_worker_.count(OpenWakes::kShard));
  // The wakes of other shards may be stuck, so each shard gets one regardless of them.
  if (of_shard_.count(OpenWakes::kShard) == 0) most = std::max<size_t>(most, 1);
  if (from_disk && worker_.memory().level() >= MemoryLevel::kLow)
    limit(kBusyWhileMemoryIsLow, shard_.cold.loading() + activations_.looked_after());
  if (now < refused_ + kRefusalCounts)
    limit(kShortQueue, worker_.slice().waiting() + disk_.open_reads());
  if (most == 0 && now < allowed_ + kOneAtLeastEvery) return 0;
  // The time of the timer stands still during a tick.
  const int64_t tick = (shard_.host.timer().now() - kj::origin<kj::TimePoint>()) / kj::NANOSECONDS;
  most = std::min(std::max<size_t>(most, 1),
                  of_worker_.window()->Allow(now, tick, shard_.id(), allowed_));
  if (most > 0) allowed_ = now;
  return most;
}

bool Waker::MayWakeForLetter(ActorView target) const {
  // Only the end of one of its own wakes makes a shard ask again, so it must get at least one.
  if (of_shard_.count(OpenWakes::kLetter) == 0) return true;
  const size_t most = kOpenWakesByLettersMax >> static_cast<int>(worker_.memory().level());
  return of_worker_.count(OpenWakes::kLetter) < most || shard_.cold.IsInUse(target);
}

void Waker::Begin(const ActorId& actor, OpenWakes::By cause, kj::Function<void(Activation&)> wake) {
  const std::pair tokens(of_shard_.Add(cause), of_worker_.Add(cause));
  std::shared_ptr<WakeInWindow> timed;
  if (cause == OpenWakes::kShard)
    timed = std::make_shared<WakeInWindow>(of_worker_.window(), clock_.Now(), shard_.id());
  owner_.Activate(actor, [this, wake = kj::mv(wake), tokens, timed](Activation& woken) mutable {
    wake(woken);
    // On a busy worker, the actor's turn waits for a time slice. Wait in the same queue, behind it.
    auto has_run = kj::evalLater([&slice = worker_.slice()]() -> kj::Promise<void> {
      return slice.saturated() ? slice.NextLook(TurnSlice::Actor::kHasRun) : kj::READY_NOW;
    });
    // The turn takes several events, and only its end puts its change into a batch.
    if (timed != nullptr) has_run = has_run.then([] { return kj::evalLast([] {}); });
    ends_.add(has_run.then([this, tokens, timed] {
      const SafePoint needed{shard_.commits.newest_batch()};
      const bool waits = timed != nullptr && !shard_.commits.IsSafe(needed);
      if (timed != nullptr && !waits) timed->window->OnSafeAtOnce(clock_.Now(), timed->wake);
      shard_.commits.Hold(needed, [this, tokens, timed, waits](bool safe) {
        if (!safe) return;
        const auto medium =
            shard_.commits.durable() ? StorageMedium::kDisk : StorageMedium::kMemory;
        if (waits) timed->window->OnSafe(clock_.Now(), timed->wake, medium);
        owner_.OnWakeEnded();
      });
    }));
  });
}

}  // namespace troupe
