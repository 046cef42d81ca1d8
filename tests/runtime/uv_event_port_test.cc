// Tests of UvEventPort: timers, wake-ups and work on the thread pool.
#include "troupe/runtime/os/uv_event_port.h"

#include <sys/socket.h>

#include <atomic>
#include <functional>
#include <stdexcept>
#include <thread>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kj/debug.h"
#include "kj/vector.h"
#include "troupe/runtime/os/uv_stream.h"
#include "uv_loop.h"

namespace troupe {
namespace {

kj::TimePoint Now() { return kj::systemPreciseMonotonicClock().now(); }

TEST(UvTimer, FiresInOrderOfTimeAndNeverEarly) {
  UvLoop loop;
  std::vector<int> order;
  kj::Vector<kj::Promise<void>> promises;
  const kj::TimePoint start = loop.timer().now();  // The delays below start at this time.
  for (int ms : {30, 5, 20, 1, 0, 10}) {
    promises.add(loop.timer()
                     .afterDelay(ms * kj::MILLISECONDS)
                     .then([&order, ms, start]() {
                       order.push_back(ms);
                       EXPECT_GE(Now() - start, ms * kj::MILLISECONDS - 100 * kj::MICROSECONDS);
                     })
                     .eagerlyEvaluate(nullptr));
  }
  for (auto& promise : promises) promise.wait(loop.scope);
  EXPECT_THAT(order, testing::ElementsAre(0, 1, 5, 10, 20, 30));
  // The limit is generous, because the machine may be busy.
  EXPECT_LT(Now() - start, 1 * kj::SECONDS);
}

TEST(UvTimer, DelayAfterALongTurnIsNotCutShort) {
  UvLoop loop;
  // Simulates a long turn of the event loop.
  std::this_thread::sleep_for(std::chrono::milliseconds(30));
  kj::evalLater([]() {}).wait(loop.scope);
  loop.timer().afterDelay(0 * kj::MILLISECONDS).wait(loop.scope);
  const kj::TimePoint start = Now();
  loop.timer().afterDelay(20 * kj::MILLISECONDS).wait(loop.scope);
  EXPECT_GE(Now() - start, 19 * kj::MILLISECONDS);
}

TEST(UvTimer, EarlierTimerReplacesALaterOne) {
  UvLoop loop;
  auto late = loop.timer().afterDelay(10 * kj::SECONDS);
  EXPECT_FALSE(late.poll(loop.scope));
  const kj::TimePoint start = Now();
  loop.timer().afterDelay(2 * kj::MILLISECONDS).wait(loop.scope);
  EXPECT_LT(Now() - start, 2 * kj::SECONDS);
}

TEST(UvEventPort, RunsOutOfEventsAlthoughAStreamNeverRunsDry) {
  UvLoop loop;
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const OwnFd peer(ends[1]);
  UvStream stream(UvEventPort::Current(), OwnFd(ends[0]));
  char bytes[1024] = {};
  int reads_left = 100'000, left_at_rest = 0;
  std::function<kj::Promise<void>()> flood = [&]() -> kj::Promise<void> {
    if (--reads_left == 0) return kj::READY_NOW;
    ::send(peer.get(), bytes, sizeof bytes, 0);
    return stream.read(bytes, sizeof bytes).then([&] { return flood(); });
  };
  auto rest = kj::evalLast([&] { left_at_rest = reads_left; }).eagerlyEvaluate(nullptr);
  flood().wait(loop.scope);
  EXPECT_GT(left_at_rest, 0);
}

kj::Promise<void> RunEvents(int64_t count) {
  if (count == 0) return kj::READY_NOW;
  return kj::evalLater([count] { return RunEvents(count - 1); });
}

// As with a crowd of sockets, the next request is there before the last one is done.
TEST(UvEventPort, RunsOutOfEventsAlthoughSmallRequestsKeepComing) {
  UvLoop loop;
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const OwnFd peer(ends[1]);
  UvStream stream(loop.port, OwnFd(ends[0]));
  char bytes[2] = {};
  int requests_left = 5'000;
  kj::Promise<void> work = nullptr;
  std::function<kj::Promise<void>()> serve = [&]() -> kj::Promise<void> {
    if (--requests_left == 0) return kj::READY_NOW;
    work = RunEvents(1'000).eagerlyEvaluate(nullptr);
    ::send(peer.get(), bytes, 1, 0);
    return stream.tryRead(bytes, 1, sizeof bytes).then([&](size_t) { return serve(); });
  };
  auto serving = serve().eagerlyEvaluate(nullptr);
  kj::evalLast([] {}).wait(loop.scope);
  EXPECT_GT(requests_left, 0);
}

TEST(UvTimer, FiresAlthoughTheLoopNeverRunsOutOfEvents) {
  UvLoop loop;
  auto endless = RunEvents(INT64_MAX).eagerlyEvaluate(nullptr);
  loop.timer().afterDelay(10 * kj::MILLISECONDS).wait(loop.scope);
}

TEST(UvEventPort, FulfillerOfAnotherThreadWakesIt) {
  UvLoop loop;
  for (int i = 0; i < 100; ++i) {
    auto paf = kj::newPromiseAndCrossThreadFulfiller<int>();
    std::thread thread([&paf, i] { paf.fulfiller->fulfill(kj::cp(i)); });
    EXPECT_EQ(paf.promise.wait(loop.scope), i);
    thread.join();
  }
}

TEST(UvEventPort, PostWakesASleepingLoop) {
  UvLoop loop;
  for (int i = 0; i < 200; ++i) {
    auto paf = kj::newPromiseAndFulfiller<void>();
    std::thread thread([&] { EXPECT_TRUE(loop.inbox.Post([&]() { paf.fulfiller->fulfill(); })); });
    paf.promise.wait(loop.scope);
    thread.join();
  }
}

TEST(UvOffload, RunsElsewhereAndReturnsHere) {
  UvLoop loop;
  std::thread::id there;
  loop.port.Offload([&]() { there = std::this_thread::get_id(); }).wait(loop.scope);
  EXPECT_NE(there, std::this_thread::get_id());
}

TEST(UvOffload, HandsTheExceptionBack) {
  UvLoop loop;
  auto failed = loop.port.Offload([]() { KJ_FAIL_REQUIRE("disk on fire"); });
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&]() { failed.wait(loop.scope); })) {
    EXPECT_THAT(e->getDescription().cStr(), testing::HasSubstr("disk on fire"));
  } else {
    ADD_FAILURE();
  }
  auto standard = loop.port.Offload([]() { throw std::runtime_error("no paper"); });
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&]() { standard.wait(loop.scope); })) {
    EXPECT_THAT(e->getDescription().cStr(), testing::HasSubstr("no paper"));
  } else {
    ADD_FAILURE();
  }
}

TEST(UvOffload, DroppedPromiseAndDroppedLoopAreSafe) {
  std::atomic<int> alive{0};
  struct Counted {
    explicit Counted(std::atomic<int>& n) : count(&n) { ++n; }
    Counted(Counted&& other) noexcept : count(std::exchange(other.count, nullptr)) {}
    ~Counted() {
      if (count != nullptr) --*count;
    }
    std::atomic<int>* count;
  };
  {
    UvLoop loop;
    for (int i = 0; i < 50; ++i) {
      auto dropped = loop.port.Offload([c = Counted(alive)]() {});
    }
  }
  EXPECT_EQ(alive, 0);
}

}  // namespace
}  // namespace troupe
