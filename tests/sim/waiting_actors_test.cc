// Tests of actors whose methods wait for a long time. The shard checks the deadlines of such actors
// only rarely, but must still notice each deadline in time.
#include "neighbor_fixture.h"
#include "seeds.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class WaitingActorsTest : public NeighborFixture {
 protected:
  void SetUp() override {
    Start({"a"});
    log_.take_lasts = absl::Seconds(20);
  }

  // Runs the cluster for `time`, and returns how often the deadlines of an actor were checked.
  size_t LooksIn(absl::Duration time) {
    static size_t looks;
    looks = 0;
    const auto before = internal::spend.exchange(
        [](Clock&, Work work, size_t amount) { looks += work == Work::kLook ? amount : 0; });
    cluster_->Run(time);
    internal::spend = before;
    return looks;
  }

  // Calls take() of the actor "slow", and returns the error.
  std::string ErrorOfTake(absl::Duration deadline) {
    return ErrorOf(At("slow").WithDeadline(deadline).Take(1).AsPromise());
  }
};

TEST_P(WaitingActorsTest, AreLookedAtOncePerSecond) {
  auto busy = Begin(At("hub").Take(1));
  std::vector<kj::Promise<uint64_t>> calls;
  for (int i = 0; i < 100; ++i) {
    calls.push_back(Begin(At("caller" + std::to_string(i)).AddMany("hub", 1)));
    calls.push_back(Begin(At("reader" + std::to_string(i)).Peek("hub", "", "")));
    cluster_->Await(At("teller" + std::to_string(i)).TellMany("hub", 1));
  }
  cluster_->Run(absl::Seconds(1));
  const size_t looks = LooksIn(absl::Seconds(10));
  EXPECT_GE(looks, 9u * 200);  // The tellers do not wait.
  EXPECT_LE(looks, 11u * 201);
}

// When a call reaches its deadline, the node sends an error with more detail than the client's own
// timeout error. So the node's error must arrive before the client gives up.
TEST_P(WaitingActorsTest, TheNodeAnswersARunningCallAtItsDeadline) {
  EXPECT_THAT(ErrorOfTake(absl::Milliseconds(2500)), HasSubstr("is still running at its deadline"));
}

TEST_P(WaitingActorsTest, TheNodeAnswersAQueuedCallAtItsDeadline) {
  auto busy = Begin(At("slow").Take(1));
  cluster_->Run(absl::Milliseconds(1200));
  for (const int ms : {500, 2500}) {
    EXPECT_THAT(ErrorOfTake(absl::Milliseconds(ms)), HasSubstr("did not get its turn")) << ms;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, WaitingActorsTest, ::testing::ValuesIn(SeedsOr(1, 1)));

}  // namespace
}  // namespace troupe
