// Tests of SimWork: while a simulated loop is busy, it reads no sockets and fires no timers, and
// its packets leave only when the work is done. Its clock continues, and other loops are not
// delayed.
#include "troupe/sim/sim_work.h"

#include "troupe/runtime/work.h"

#include "sim_test_util.h"

namespace troupe {
namespace {

constexpr absl::Duration kLong = absl::Milliseconds(100);

class SimWorkTest : public SimTest {
 public:
  SimWorkTest() : SimTest(Options()) {}

 protected:
  static SimOptions Options() {
    SimOptions options;
    options.work = {.wake = absl::Microseconds(1), .turn = kLong};
    return options;
  }
  absl::Duration Since(absl::Time then) { return world_.Now() - then; }
  // Keeps the machine's event loop busy for as long as actors need to run `turns` methods.
  void Work(std::string_view name, int turns = 1) {
    auto& clock = host(name).clock();
    ASSERT_TRUE(host(name).PostControl([&clock, turns] { Spend(clock, Work::kTurn, turns); }));
    world_.RunFor(absl::Microseconds(10));
  }
};

TEST_F(SimWorkTest, ABusyLoopFiresItsTimersLate) {
  const auto start = world_.Now();
  Pending<void> timer(host("a").timer().afterDelay(10 * kj::MILLISECONDS));
  Work("a");
  ASSERT_TRUE(world_.RunUntil([&] { return timer.done(); }, kSoon));
  EXPECT_GE(Since(start), kLong);
  EXPECT_LT(Since(start), kLong + absl::Milliseconds(1));
}

TEST_F(SimWorkTest, OtherLoopsGoOn) {
  ASSERT_NO_THROW(Await(
      world_.machine("a").StartWorkers(1, [](size_t, Host&) { return kj::heap<WorkerBody>(); })));
  const auto start = world_.Now();
  Work("a");
  bool ran = false;
  EXPECT_TRUE(world_.machine("a").worker(0).Post([&] { ran = true; }));
  ASSERT_TRUE(world_.RunUntil([&] { return ran; }, kSoon));
  EXPECT_LT(Since(start), absl::Milliseconds(1));
}

TEST_F(SimWorkTest, ABusyLoopReadsItsSocketsBeforeItSeesWhichTimersAreDue) {
  auto socket = *network("a").Bind("0.0.0.0:5");
  auto sender = *network("b").Bind("0.0.0.0:5");
  std::string order;
  auto received =
      socket->Receive().then([&order](auto&&) { order += "message "; }).eagerlyEvaluate(nullptr);
  auto timer = host("a")
                   .timer()
                   .afterDelay(10 * kj::MILLISECONDS)
                   .then([&order] { order += "timer "; })
                   .eagerlyEvaluate(nullptr);
  Work("a");
  world_.RunFor(absl::Milliseconds(50));
  sender->Send(At("a", 5), Bytes("hello"));
  world_.RunFor(absl::Milliseconds(10));
  EXPECT_EQ(order, "");
  world_.RunFor(kSoon);
  EXPECT_EQ(order, "message timer ");
}

TEST_F(SimWorkTest, WhatALoopSendsLeavesWhenTheWorkBeforeItIsDone) {
  auto pair = Connect();
  Reader reader(*pair.server);
  auto socket = *network("b").Bind("0.0.0.0:5");
  auto sender = *network("a").Bind("0.0.0.0:5");
  Pending<DatagramEvent> received(socket->Receive());
  const auto start = world_.Now();
  const std::string text = "hello";
  kj::Promise<void> writing = kj::READY_NOW;
  ASSERT_TRUE(host("a").Post([&] {
    Spend(host("a").clock(), Work::kTurn);
    sender->Send(At("b", 5), Bytes(text));
    writing = pair.client->write(text.data(), text.size());
  }));
  world_.RunFor(kLong - absl::Milliseconds(1));
  EXPECT_FALSE(received.done());
  EXPECT_EQ(reader.text(), "");
  ASSERT_TRUE(world_.RunUntil([&] { return received.done() && reader.text() == text; }, kSoon));
  EXPECT_LT(Since(start), kLong + absl::Milliseconds(5));
}

TEST_F(SimWorkTest, TheClockGoesOnWithTheWorkAndTheTimerDoesNot) {
  absl::Duration clock, timer;
  ASSERT_TRUE(host("a").Post([&] {
    const auto began = host("a").clock().Now();
    const auto look = host("a").timer().now();
    Spend(host("a").clock(), Work::kTurn);
    clock = host("a").clock().Now() - began;
    timer = absl::Nanoseconds((host("a").timer().now() - look) / kj::NANOSECONDS);
  }));
  world_.RunFor(kSoon);
  EXPECT_EQ(clock, kLong);
  EXPECT_EQ(timer, absl::ZeroDuration());
}

TEST_F(SimWorkTest, WorkTakesLongerOnASlowMachineAndBesideAnotherProgram) {
  const auto takes = [this] {
    const auto start = world_.Now();
    Work("a");
    bool ran = false;
    EXPECT_TRUE(host("a").Post([&] { ran = true; }));
    EXPECT_TRUE(world_.RunUntil([&] { return ran; }, absl::Seconds(10)));
    return absl::Trunc(Since(start), absl::Milliseconds(1));
  };
  EXPECT_EQ(takes(), kLong);
  world_.SetSpeed("a", 0.5);
  EXPECT_EQ(takes(), 2 * kLong);
  world_.SetTenant("a", 0.75);
  EXPECT_EQ(takes(), 8 * kLong);
}

TEST_F(SimWorkTest, AProcessThatIsPausedOrKilledAtWorkIsSilent) {
  Pending<void> timer(host("a").timer().afterDelay(10 * kj::MILLISECONDS));
  Work("a");
  world_.RunFor(absl::Milliseconds(50));  // The timer is due, but the loop is still busy.
  world_.Pause("a");
  world_.RunFor(kSoon);
  EXPECT_FALSE(timer.done());
  world_.Resume("a");
  world_.RunFor(absl::Milliseconds(1));
  EXPECT_TRUE(timer.done());
  Pending<void> second(host("a").timer().afterDelay(10 * kj::MILLISECONDS));
  Work("a");
  world_.RunFor(absl::Milliseconds(50));
  world_.Kill("a", SimDiskAfter::kKeep);
  world_.RunFor(kSoon);
  EXPECT_FALSE(second.done());
}

}  // namespace
}  // namespace troupe
