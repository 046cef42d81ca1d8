#include "troupe/sim/sim_process.h"

#include <cmath>

#include "kj/debug.h"

namespace troupe::internal {
namespace {

__extension__ typedef __int128 Int128;  // Large enough for nanoseconds times a rate in billionths.

constexpr int64_t kNoEvent = INT64_MAX / 4;
constexpr int64_t kBillion = 1'000'000'000;
// The Unix time at which virtual time begins, in seconds: the start of the year 2026.
constexpr int64_t kWallOrigin = 1'767'225'600;

}  // namespace

class SimTimerWait {
 public:
  SimTimerWait(kj::PromiseFulfiller<void>& fulfiller, SimLoop& loop, int64_t due)
      : fulfiller_(fulfiller),
        loop_(loop),
        process_(loop.process()),
        due_(due),
        number_(++process_.last_timer_) {
    process_.timers_[number_] = this;
    Schedule();
  }
  ~SimTimerWait() {
    process_.schedule_.Cancel(event_);
    process_.timers_.erase(number_);
  }

  void Schedule() {
    process_.schedule_.Cancel(event_);
    event_ = 0;
    if (due_ >= kNoEvent) return;
    event_ = process_.schedule_.At(process_.VirtualTimeOf(due_), SimEvent::kTimer, loop_, [this]() {
      event_ = 0;
      fulfiller_.fulfill();
    });
  }

 private:
  kj::PromiseFulfiller<void>& fulfiller_;
  SimLoop& loop_;
  SimProcess& process_;
  int64_t due_;
  uint64_t number_;
  SimSchedule::Id event_ = 0;
};

SimProcess::SimProcess(SimSchedule& schedule, SimComputer& computer, uint64_t id, Random random,
                       const SimWork& work)
    : SimGate(id),
      schedule_(schedule),
      computer_(computer),
      random_(random),
      work_(work),
      origin_virtual_(schedule.now()),
      // The clock starts at a random time. So code that compares the clocks of two processes fails
      // in tests.
      origin_local_((1000 + static_cast<int64_t>(random_.Below(1'000'000))) * kBillion) {}

int64_t SimProcess::LocalTimeOf(int64_t virtual_time) const {
  Int128 elapsed = virtual_time - origin_virtual_;
  return origin_local_ + static_cast<int64_t>(elapsed * rate_ppb_ / kBillion);
}

// Returns the first virtual time at which the local time is at least `local`.
int64_t SimProcess::VirtualTimeOf(int64_t local) const {
  if (local <= origin_local_) return origin_virtual_;
  Int128 elapsed = local - origin_local_;
  return origin_virtual_ + static_cast<int64_t>((elapsed * kBillion + rate_ppb_ - 1) / rate_ppb_);
}

void SimProcess::SetClockRate(double rate) {
  KJ_REQUIRE(rate > 0.01 && rate < 100, "the rate of a clock must be between 0.01 and 100", rate);
  origin_local_ = LocalTimeOf(schedule_.now());
  origin_virtual_ = schedule_.now();
  rate_ppb_ = std::llround(rate * static_cast<double>(kBillion));
  for (auto& [number, timer] : timers_) timer->Schedule();
}

// ---- Loops

absl::Time SimLoop::Now() const { return absl::FromUnixNanos(process_.LocalTimeOf(DoneAt())); }

absl::Time SimLoop::WallNow() const {
  return absl::FromUnixSeconds(kWallOrigin) + absl::Nanoseconds(DoneAt()) +
         process_.computer().wall_offset;
}

// The loop begins to be busy in an event of its own. Otherwise the rest of the present event would
// read a clock that is ahead, and yet send its messages at once.
kj::Promise<void> SimLoop::Block(UserCode code, absl::Duration time) {
  auto over = kj::newPromiseAndFulfiller<void>();
  SimSchedule& schedule = process_.schedule();
  const int64_t length = std::min(absl::ToInt64Nanoseconds(time), kNoEvent / 2);
  auto begin = [this, &schedule, code, length, fulfiller = kj::mv(over.fulfiller)]() mutable {
    blocker_ = code;
    awake_ += absl::Nanoseconds(length);
    BeBusy(length, schedule.now());
    // This entry is the first in the loop's line, so the code goes on before anything else runs.
    schedule.At(schedule.now(), SimEvent::kFault, *this,
                [fulfiller = kj::mv(fulfiller)]() mutable { fulfiller->fulfill(); });
  };
  schedule.At(schedule.now(), SimEvent::kFault, *this, kj::mv(begin));
  return kj::mv(over.promise);
}

kj::TimePoint SimLoop::now() const {
  return kj::origin<kj::TimePoint>() +
         process_.LocalTimeOf(process_.schedule().now()) * kj::NANOSECONDS;
}

kj::Promise<void> SimLoop::atTime(kj::TimePoint time) {
  int64_t due = (time - kj::origin<kj::TimePoint>()) / kj::NANOSECONDS;
  return kj::newAdaptedPromise<void, SimTimerWait>(*this, std::min(due, kNoEvent));
}

kj::Promise<void> SimLoop::afterDelay(kj::Duration delay) {
  const int64_t now = process_.LocalTimeOf(process_.schedule().now());
  int64_t wait = std::min<int64_t>(delay / kj::NANOSECONDS, kNoEvent - now);
  return kj::newAdaptedPromise<void, SimTimerWait>(*this, now + wait);
}

void SimLoop::Spend(Work work, size_t amount) {
  const SimWork& costs = process_.work();
  const auto count = static_cast<int64_t>(amount);
  switch (work) {
    case Work::kMessage:
      return Spend(count * costs.message);
    case Work::kTurn:
      return Spend(count * costs.turn);
    case Work::kShard:
      return Spend(count * costs.shard);
    case Work::kLook:
      return Spend(count * costs.look);
    case Work::kState:
      return Spend((amount > SimWork::kBulk ? costs.bulk_kilobyte : costs.state_kilobyte) * count /
                   1024);
  }
}

void SimLoop::SpendOnSocket(size_t bytes) {
  const SimWork& costs = process_.work();
  Spend(costs.socket + costs.socket_kilobyte * static_cast<int64_t>(bytes) / 1024);
}

void SimLoop::Spend(absl::Duration time) {
  if (time <= absl::ZeroDuration()) return;
  const SimComputer& computer = process_.computer();
  const absl::Duration takes = time / (computer.speed * (1 - computer.tenant));
  awake_ += takes;
  if (computer.tenant > 0) waited_ += takes * computer.tenant;
  BeBusy(absl::ToInt64Nanoseconds(takes), process_.schedule().now());
}

}  // namespace troupe::internal
