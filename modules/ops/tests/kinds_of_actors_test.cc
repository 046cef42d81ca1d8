// Tests of what the status knows about pools and waiting letters.
#include "cluster_fixture.h"
#include "mill.h"
#include "seeds.h"
#include "sluice.h"
#include "troupe/actors/client_access.h"
#include "troupe/ops/status/status_report.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class PoolTest : public ClusterFixture {
 protected:
  ~PoolTest() noexcept override { cluster_ = nullptr; }
  MillYard yard_;
};

TEST_P(PoolTest, TheStatusNamesAPoolForWhichCallsWait) {
  yard_.pause = [this](uint32_t ms) {
    return ClientAccess(*client_).timer().afterDelay(ms * kj::MILLISECONDS);
  };
  registry_.Host<MillActor>([this] { return std::make_unique<MillActor>(yard_); },
                            {.pool_size = 1});
  Start({"a"});
  kj::Vector<kj::Promise<void>> ground;
  for (int i = 0; i < 20; ++i)
    ground.add(client_->Pool<Mill>().Grind(1, 300).AsPromise().ignoreResult());
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(ToTable(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))), Paint::kPlain),
              HasSubstr("others at the pool of Mill, whose actors are all busy"));
}

class LettersTest : public ClusterFixture {
 protected:
  LettersTest() {
    registry_.Host<SluiceActor>([this] { return std::make_unique<SluiceActor>(works_); });
    Start({"a", "b", "c"});
  }
  ~LettersTest() noexcept override { cluster_ = nullptr; }
  Waterworks works_;
};

TEST_P(LettersTest, ThatPileUpAreInTheStatus) {
  works_.closed = {"sink"};
  cluster_->Await(client_->Get<Sluice>("x").Pour("sink", 1, 0));
  cluster_->Run(absl::Seconds(4));
  EXPECT_THAT(ToTable(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))), Paint::kPlain),
              HasSubstr("a call to Sluice/sink is refused again and again"));
  cluster_->Await(client_->Get<Sluice>("x").Pour("sink", 6, 1 << 20));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(ToTable(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))), Paint::kPlain),
              HasSubstr("6 MiB of one-way calls wait for Sluice/sink"));
}

TEST_P(LettersTest, ThatWaitLongForABusyActorAreInTheStatus) {
  works_.fickle = {"sink"};  // Each call takes 10 ms.
  const auto status_after = [&](absl::Duration time) {
    cluster_->Run(time);
    return ToTable(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))), Paint::kPlain);
  };
  cluster_->Await(client_->Get<Sluice>("x").Pour("sink", 300, 0));
  EXPECT_THAT(status_after(absl::Seconds(2)),
              ::testing::ContainsRegex("a call has waited [12][0-9][0-9][0-9] ms with [0-9]+ more "
                                       "one-way calls of Sluice/x to Sluice/sink"));
  EXPECT_THAT(status_after(absl::Seconds(5)), ::testing::Not(HasSubstr("has waited")));
}

INSTANTIATE_TEST_SUITE_P(Seeds, LettersTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));
INSTANTIATE_TEST_SUITE_P(Seeds, PoolTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
