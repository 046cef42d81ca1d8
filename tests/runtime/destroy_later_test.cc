// Tests of DestroyLater and Deferred, which destroy objects in a later turn of the event loop.
#include "troupe/runtime/destroy_later.h"

#include <memory>
#include <vector>

#include "gtest/gtest.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/tasks.h"

namespace troupe {
namespace {

class DestroyLaterTest : public testing::Test {
 public:
  ~DestroyLaterTest() noexcept override {}

 protected:
  void NextTurn() {
    kj::evalLater([] {}).wait(scope_);
  }

  kj::EventLoop loop_;
  kj::WaitScope scope_{loop_};
};

TEST_F(DestroyLaterTest, KeepsObjectsUntilTheNextTurn) {
  const Log log(StandardErrorLog(), "a");
  Tasks tasks(log, "destroying failed");
  auto first = std::make_shared<int>(1), second = std::make_shared<int>(2);
  const std::weak_ptr<int> one = first, two = second;
  DestroyLater(tasks, std::move(first), std::move(second));
  EXPECT_FALSE(one.expired());
  EXPECT_FALSE(two.expired());
  NextTurn();
  EXPECT_TRUE(one.expired());
  EXPECT_TRUE(two.expired());
}

TEST_F(DestroyLaterTest, DestroysAPromiseThatRuns) {
  const Log log(StandardErrorLog(), "a");
  Tasks tasks(log, "destroying failed");
  bool went_on = false;
  kj::Promise<void> running = nullptr;
  running = kj::evalLater([&] {
              DestroyLater(tasks, kj::mv(running));
            }).then([&] {
                went_on = true;
              }).eagerlyEvaluate(nullptr);
  NextTurn();
  tasks.onEmpty().wait(scope_);
  EXPECT_TRUE(went_on);
}

using DeferredTest = DestroyLaterTest;

TEST_F(DeferredTest, RunsOnceForAllRequestsOfATurn) {
  int sweeps = 0;
  Deferred sweep([&] { ++sweeps; });
  sweep.Request();
  sweep.Request();
  EXPECT_EQ(sweeps, 0);
  NextTurn();
  EXPECT_EQ(sweeps, 1);
  NextTurn();
  EXPECT_EQ(sweeps, 1);
  sweep.Request();
  NextTurn();
  EXPECT_EQ(sweeps, 2);
}

TEST_F(DeferredTest, RunsAgainAfterARequestOfItsOwn) {
  int sweeps = 0;
  Deferred* self = nullptr;
  Deferred sweep([&] {
    if (++sweeps == 1) self->Request();
  });
  self = &sweep;
  sweep.Request();
  NextTurn();
  NextTurn();
  EXPECT_EQ(sweeps, 2);
}

TEST_F(DeferredTest, BeforeLastRunsAfterOrdinaryEventsAndBeforeThoseThatGather) {
  std::string order;
  Deferred ordinary([&] { order += 'o'; }), last([&] { order += 'l'; });
  const auto cause_both = [&] {
    order += 'b';
    last.RequestLast();
    ordinary.Request();
  };
  Deferred first(kj::cp(cause_both)), second(kj::cp(cause_both));
  first.RequestBeforeLast();
  Deferred(kj::cp(cause_both)).RequestBeforeLast();  // Ends before it runs.
  second.RequestBeforeLast();
  scope_.poll();
  EXPECT_EQ(order, "bobol");
}

TEST_F(DeferredTest, DoesNotRunAfterItIsDestroyed) {
  int sweeps = 0;
  {
    Deferred sweep([&] { ++sweeps; });
    sweep.Request();
  }
  NextTurn();
  EXPECT_EQ(sweeps, 0);
}

}  // namespace
}  // namespace troupe
