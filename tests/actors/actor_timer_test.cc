// Tests of ActorTimers, the timers of one actor object.
#include "troupe/actors/activation/actor_timers.h"

#include "gtest/gtest.h"
#include "kj/async.h"
#include "kj/timer.h"
#include "troupe/runtime/destroy_later.h"

namespace troupe {
namespace {

// Runs the function of each timer at once, as an idle actor does.
class TimerOwner final : public ActorTimers::Owner, private kj::TaskSet::ErrorHandler {
 public:
  void OnTimer(kj::Own<ActorTimer::Entry> entry) override {
    ++fired;
    tasks_.add(entry->Run().attach(kj::mv(entry)));
  }
  void Discard(kj::Promise<void> wait) override { DestroyLater(tasks_, kj::mv(wait)); }

  int fired = 0;

 private:
  void taskFailed(kj::Exception&& e) override { ADD_FAILURE() << e.getDescription().cStr(); }

  kj::TaskSet tasks_{*this};
};

TEST(ActorTimers, ATimerThatIsCancelledAtTheMomentWhenItIsDueDoesNotFire) {
  kj::EventLoop loop;
  kj::WaitScope scope(loop);
  kj::TimerImpl clock(kj::origin<kj::TimePoint>());
  TimerOwner owner;
  ActorTimers timers(clock, owner);
  const TimerOptions in_a_second{.after = absl::Seconds(1)};
  ActorTimer second;
  const auto first = timers.Start(in_a_second, [&]() -> kj::Promise<void> {
    second.Cancel();
    return kj::READY_NOW;
  });
  second = timers.Start(in_a_second, []() -> kj::Promise<void> { return kj::READY_NOW; });

  clock.advanceTo(kj::origin<kj::TimePoint>() + 1 * kj::SECONDS);
  kj::evalLast([] {}).wait(scope);
  EXPECT_EQ(owner.fired, 1);
}

}  // namespace
}  // namespace troupe
