// Tests of ActorTypeOptions::expire_after.
#include "docket_fixture.h"
#include "seeds.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ExpiryTest : public DocketFixture {
 protected:
  static constexpr absl::Duration kLife = absl::Seconds(32);
  void Replace(const std::string& node) {
    cluster_->Kill(node);
    cluster_->Run(absl::Milliseconds(300));
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable());
  }
};

TEST_P(ExpiryTest, AnIdleActorGoesAfterItsTimeAndNotBefore) {
  Begin({.expire_after = kLife});
  Place("{doomed}", 200);
  cluster_->Await(DocketAt("{doomed}0").Fill(100));
  cluster_->Await(At("of another type").Deposit(1));
  cluster_->Run(kLife - absl::Seconds(1));
  EXPECT_EQ(Count(), 200u);
  cluster_->Run(kLife / 4 + absl::Seconds(1));
  EXPECT_EQ(Count(), 0u);
  EXPECT_EQ(Traces("doomed"), 0u);
  EXPECT_EQ(Count<Purse>(), 1u);
}

TEST_P(ExpiryTest, ReadsKeepAnActorAndFailoversDoNot) {
  Begin({.expire_after = kLife}, /*shards=*/1);
  Place("", 2);
  for (int i = 0; i < 12; ++i) {
    ASSERT_EQ(cluster_->Await(DocketAt("1").Total()), 1);
    cluster_->Run(kLife / 4);
    if (i % 6 == 5) {
      Replace(cluster_->PrimaryOf(DocketId("1")));
      cluster_->Run(kLife / 8);
    }
  }
  EXPECT_THAT(AllKeys(), ElementsAre("1"));
}

TEST_P(ExpiryTest, ReadsThatCannotBeStoredKeepAnActor) {
  Begin({.idle_timeout = absl::Seconds(1), .durable = true, .expire_after = kLife}, /*shards=*/1);
  const std::vector<std::string> nodes = cluster_->names();
  for (const bool restarts : {false, true}) {
    Place("", 2);
    cluster_->Run(absl::Seconds(1));
    for (const auto& node : nodes) cluster_->world().disk(node).Set(SimDiskFault::kLow);
    for (int i = 0; i < 7; ++i) {
      cluster_->Run(kLife / 8);
      ASSERT_EQ(cluster_->Await(DocketAt("1").Total()), 1);
    }
    cluster_->Run(absl::Seconds(3));  // The actor leaves the memory, and with it its last use.
    for (const auto& node : nodes) {
      if (restarts) cluster_->Kill(node, SimDiskAfter::kKeep);
    }
    for (const auto& node : nodes) {
      cluster_->world().disk(node).Clear(SimDiskFault::kLow);
      if (restarts) cluster_->Restart(node);
    }
    cluster_->Run(kLife - absl::Seconds(4));
    EXPECT_EQ(Count({.where = "total = 1"}), 1u) << restarts;
    cluster_->Run(kLife / 2);
    EXPECT_EQ(Count(), 0u) << restarts;
  }
}

TEST_P(ExpiryTest, AShortFailoverPutsOffNoExpiry) {
  constexpr absl::Duration kLong = absl::Minutes(10);
  Begin({.expire_after = kLong}, /*shards=*/1);
  Place("", 1);
  cluster_->Run(kLong * 3 / 4);
  Replace(cluster_->PrimaryOf(DocketId("0")));
  cluster_->Run(kLong / 2);
  EXPECT_EQ(Count(), 0u);
}

TEST_P(ExpiryTest, AnActorWithWorkStays) {
  Begin({.expire_after = kLife});
  Place("", 2);
  cluster_->Await(DocketAt("0").Remind(100));
  auto stuck = DocketAt("1").Hang("c").AsPromise();
  cluster_->Run(absl::Seconds(110));
  EXPECT_EQ(Count({.where = "total = 1"}), 2u);
  cluster_->Run(kLife);
  EXPECT_THAT(AllKeys(), ElementsAre("1"));
}

TEST_P(ExpiryTest, CallsThatAnOlderProgramRefusesKeepAnActor) {
  Registry older = registry_;
  older.Host<DocketActor>({.durable = true, .expire_after = kLife});
  ActorTypeOptions newer{.durable = true, .expire_after = kLife};
  newer.state_version = 1;
  registry_.Host<DocketActor>(newer);
  Start({"a"}, {.seed = GetParam()});
  Place("", 1);
  const auto run = [&](const Registry& program) {
    cluster_->SetProgram("a", program);
    cluster_->Kill("a", SimDiskAfter::kKeep);
    cluster_->Restart("a");
  };
  run(older);
  for (int i = 0; i < 8; ++i) {
    cluster_->Run(kLife / 4);
    EXPECT_THAT(ErrorOf(DocketAt("0").Total().AsPromise().ignoreResult()), HasSubstr("newer"));
  }
  run(registry_);
  cluster_->Run(kLife / 4);
  EXPECT_EQ(Count(), 1u);
}

TEST_P(ExpiryTest, TheTimeOfOlderActorsBeginsWithTheOption) {
  Registry before;
  before.Host<DocketActor>({.durable = true});
  registry_.Host<DocketActor>({.durable = true, .expire_after = kLife});
  Start({"a"}, {.seed = GetParam(), .registries = {{"a", &before}}});
  Place("", 3);
  cluster_->Run(2 * kLife);
  cluster_->SetProgram("a", registry_);
  for (const uint64_t left : {3, 0}) {
    cluster_->Kill("a", SimDiskAfter::kKeep);
    cluster_->Restart("a");
    cluster_->Run(kLife * 3 / 4);
    EXPECT_EQ(Count(), left);
  }
}

TEST_P(ExpiryTest, AnActorThatIsReadStaysWhenTheOptionChanges) {
  Registry longer = registry_, without = registry_;
  longer.Host<DocketActor>({.durable = true, .expire_after = 100 * kLife});
  without.Host<DocketActor>({.durable = true});
  registry_.Host<DocketActor>({.durable = true, .expire_after = kLife});
  Start({"a"}, {.seed = GetParam(), .registries = {{"a", &longer}}});
  Place("", 2);
  for (const Registry* next : {&registry_, &without, &registry_}) {
    for (int i = 0; i < 8; ++i) {
      cluster_->Run(kLife / 4);
      ASSERT_EQ(cluster_->Await(DocketAt("1").Total()), 1);
    }
    cluster_->SetProgram("a", *next);
    cluster_->Kill("a", SimDiskAfter::kKeep);
    cluster_->Restart("a");
  }
  cluster_->Run(kLife / 2);
  EXPECT_THAT(AllKeys(), ElementsAre("1"));
}

TEST_P(ExpiryTest, TooShortATimeIsRefused) {
  const auto error = kj::runCatchingExceptions(
      [this] { registry_.Host<DocketActor>({.expire_after = absl::ZeroDuration()}); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(error)),
              HasSubstr("; expected a finite time of at least 5s"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, ExpiryTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
