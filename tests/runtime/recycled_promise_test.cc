// Tests of Fulfiller, MapResult() and Continuation.
#include "troupe/runtime/recycled_promise.h"

#include <stdexcept>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

class RecycledPromiseTest : public testing::Test {
 public:
  ~RecycledPromiseTest() noexcept override {}

 protected:
  std::string ErrorOf(kj::Promise<int> promise) {
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { promise.wait(scope_); }))
      return e->getDescription().cStr();
    return "no error";
  }

  kj::EventLoop loop_;
  kj::WaitScope scope_{loop_};
};

TEST_F(RecycledPromiseTest, OnlyTheFirstOutcomeCounts) {
  Fulfiller<int> fulfiller;
  auto promise = fulfiller.MakePromise();
  EXPECT_FALSE(promise.poll(scope_));
  fulfiller.Fulfill(1);
  fulfiller.Fulfill(2);
  fulfiller.Reject(KJ_EXCEPTION(FAILED, "late"));
  EXPECT_EQ(promise.wait(scope_), 1);
}

TEST_F(RecycledPromiseTest, AMovedFulfillerSeesThatItsPromiseIsDropped) {
  Fulfiller<int> first;
  auto promise = first.MakePromise();
  Fulfiller<int> second = kj::mv(first);
  EXPECT_TRUE(second.waiting());
  promise = nullptr;
  EXPECT_FALSE(second.waiting());
}

TEST_F(RecycledPromiseTest, APromiseThatLosesItsFulfillerFails) {
  auto promise = Fulfiller<int>().MakePromise();
  EXPECT_THAT(ErrorOf(kj::mv(promise)), testing::HasSubstr("lost its fulfiller"));
}

TEST_F(RecycledPromiseTest, MapResultPassesOnValuesAndErrors) {
  const auto half = [](int n) { return n % 2 == 0 ? n / 2 : throw std::runtime_error("odd"); };
  auto chained = kj::evalLater([] { return kj::evalLater([] { return 6; }); });
  EXPECT_EQ(MapResult(kj::mv(chained), half).wait(scope_), 3);
  EXPECT_THAT(ErrorOf(MapResult(kj::Promise<int>(5), half)), testing::HasSubstr("odd"));
  EXPECT_EQ(ErrorOf(MapResult(kj::Promise<int>(KJ_EXCEPTION(FAILED, "early")), half)), "early");
}

TEST_F(RecycledPromiseTest, AContinuationFollowsTheEndOfItsPromiseAndMayDestroyItself) {
  std::string seen;
  auto failing = kj::Promise<void>(KJ_EXCEPTION(FAILED, "error"));
  Continuation waiting(failing.attach(kj::defer([&] { seen += "released, "; })),
                       [&](kj::Maybe<kj::Exception>&& failure) {
                         waiting = {};
                         seen += KJ_ASSERT_NONNULL(failure).getDescription().cStr();
                       });
  scope_.poll();
  EXPECT_EQ(seen, "released, error");
}

TEST_F(RecycledPromiseTest, ADroppedContinuationIsNotCalled) {
  const auto never = [](kj::Maybe<kj::Exception>&&) { ADD_FAILURE(); };
  Continuation early(ReadyNow(), never);
  early = {};
  Continuation late(kj::evalLater([&] { late = {}; }), never);
  scope_.poll();
}

}  // namespace
}  // namespace troupe
