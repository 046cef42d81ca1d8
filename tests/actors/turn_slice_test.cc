// Tests of TurnSlice: in which order, and how often, it wakes the actors that wait for a slice.
#include "troupe/actors/calls/turn_slice.h"

#include <algorithm>
#include <numeric>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/work.h"
#include "troupe/sim/sim_world.h"

namespace troupe {
namespace {

// Each turn takes 100 microseconds, so about 20 turns fit into a slice.
class TurnSliceTest : public ::testing::Test {
 protected:
  TurnSliceTest() : world_(1, Options()), host_(world_.AddMachine("a").control()), slice_(host_) {}
  ~TurnSliceTest() noexcept override {}

  static SimOptions Options() {
    SimOptions options;
    options.work = {.wake = absl::Microseconds(1), .turn = absl::Microseconds(100)};
    return options;
  }

  // Runs turns as an Activation does.
  Task<void> RunActor(int name, int turns) {
    for (auto past = TurnSlice::Actor::kHasWaited; turns > 0;) {
      if (slice_.over()) {
        co_await slice_.NextLook(std::exchange(past, TurnSlice::Actor::kHasWaited));
        ++wakes_;
        continue;
      }
      Spend(host_.clock(), Work::kTurn);
      ran_.push_back(name);
      past = TurnSlice::Actor::kHasRun;
      --turns;
    }
  }

  // Starts actors at the same moment. Actor i has turns[i] turns to run.
  void Start(std::vector<int> turns) {
    ASSERT_TRUE(host_.PostControl([this, turns] {
      for (int i = 0; const int count : turns) actors_.push_back(RunActor(i++, count));
    }));
  }

  SimWorld world_;
  Host& host_;
  TurnSlice slice_;
  std::vector<int> ran_;  // The actor of each turn.
  size_t wakes_ = 0;
  std::vector<Task<void>> actors_;
};

TEST_F(TurnSliceTest, AWaiterHasOnePlaceUntilItIsDestroyed) {
  struct Counting final : TurnSlice::Waiter {
    explicit Counting(size_t& wakes) : wakes(wakes) {}
    void OnSlice() override { ++wakes; }
    size_t& wakes;
  } stays(wakes_);
  ASSERT_TRUE(host_.PostControl([&] {
    const auto leaves = std::make_unique<Counting>(wakes_);
    for (Counting* waiter : {leaves.get(), &stays, &stays})
      slice_.Wait(*waiter, TurnSlice::Actor::kHasWaited, 3);
    EXPECT_EQ(slice_.waiting(), 6u);
  }));
  world_.RunFor(absl::Milliseconds(10));
  EXPECT_EQ(wakes_, 1u);
  EXPECT_FALSE(slice_.saturated());
}

TEST_F(TurnSliceTest, WakesEachOfManyActorsAboutOnceAndInOrder) {
  world_.RunFor(absl::Milliseconds(1));
  Start(std::vector<int>(2000, 1));
  world_.RunFor(absl::Seconds(1));
  std::vector<int> all(2000);
  std::iota(all.begin(), all.end(), 0);
  EXPECT_EQ(ran_, all);
  EXPECT_GT(wakes_, 1900u);
  EXPECT_LE(wakes_, 2000u);
}

TEST_F(TurnSliceTest, AnActorWithManyTurnsLetsTheOthersRunAfterOneSlice) {
  world_.RunFor(absl::Milliseconds(1));
  Start({1000, 1, 1});
  world_.RunFor(absl::Seconds(1));
  ASSERT_EQ(ran_.size(), 1002u);
  EXPECT_LT(std::ranges::find(ran_, 2) - ran_.begin(), 25);
}

TEST_F(TurnSliceTest, ActorsThatGetACallLaterDoNotOvertakeThoseThatWait) {
  world_.RunFor(absl::Milliseconds(1));
  Start(std::vector<int>(100, 1));
  for (int name = 100; name < 110; ++name) {
    world_.RunFor(absl::Milliseconds(1));
    ASSERT_TRUE(host_.PostControl([this, name] { actors_.push_back(RunActor(name, 1)); }));
  }
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(ran_.size(), 110u);
  EXPECT_TRUE(std::ranges::is_sorted(ran_));
}

TEST_F(TurnSliceTest, WaitingActorsGetTheirShareBesideMuchOtherWork) {
  auto sockets = [this]() -> Task<void> {
    for (int round = 0; round < 10; ++round) {
      Spend(host_.clock(), Work::kTurn, 300);
      auto next = host_.timer().afterDelay(0 * kj::SECONDS);
      co_await next;
    }
    EXPECT_GT(ran_.size(), 1000u);
  };
  world_.RunFor(absl::Milliseconds(1));
  Start(std::vector<int>(2000, 1));
  ASSERT_TRUE(host_.PostControl([&] { actors_.push_back(sockets()); }));
  world_.RunFor(absl::Seconds(1));
}

TEST_F(TurnSliceTest, AWokenActorGetsItsTurnThoughTheSliceEndsAtThatMoment) {
  auto slow_to_begin = [this]() -> Task<void> {
    co_await slice_.NextLook(TurnSlice::Actor::kHasWaited);
    Spend(host_.clock(), Work::kTurn, 30);
    EXPECT_FALSE(slice_.over());
    EXPECT_TRUE(slice_.over());
    ran_.push_back(0);
  };
  world_.RunFor(absl::Milliseconds(1));
  ASSERT_TRUE(host_.PostControl([&] { actors_.push_back(slow_to_begin()); }));
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(ran_.size(), 1u);
}

TEST_F(TurnSliceTest, WaitingActorsRunBeforeTheQueuedEventsOfNewCalls) {
  // Like a connection whose calls are queued in the event loop when the next slice begins.
  auto connection = [this]() -> Task<void> {
    co_await slice_.NextLook(TurnSlice::Actor::kHasWaited);
    for (int call = 0; call < 100; ++call) {
      auto queued = kj::evalLater([] {});
      co_await queued;
      if (!slice_.over()) Spend(host_.clock(), Work::kTurn, 16);
    }
    EXPECT_EQ(ran_.size(), 35u);
  };
  world_.RunFor(absl::Milliseconds(1));
  ASSERT_TRUE(host_.PostControl([&] {
    ASSERT_FALSE(slice_.over());
    actors_.push_back(connection());
    for (int name = 0; name < 35; ++name) actors_.push_back(RunActor(name, 1));
  }));
  world_.RunFor(absl::Seconds(1));
}

}  // namespace
}  // namespace troupe
