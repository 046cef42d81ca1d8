// Expiry and reminders go by the cluster's time, whatever one node's clock shows (P9).
#include "docket_fixture.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/ops/status/findings.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class WrongClockTest : public DocketFixture {
 protected:
  static constexpr absl::Duration kLife = absl::Seconds(160);  // Expiry looks every 10 s.
  static constexpr absl::Duration kDay = absl::Hours(24);
  static constexpr absl::Duration kFar = absl::Hours(24 * 400);
  static constexpr absl::Duration kFollowed = absl::Seconds(45);  // Patience, and one look.
  static constexpr uint64_t kDockets = 24;

  // The clock of the last node is off by `ahead` from the beginning.
  void Found(std::vector<std::string> names, absl::Duration ahead = {},
             absl::Duration patience = MembershipOptions().clock_patience) {
    registry_.Host<DocketActor>(
        {.idle_timeout = absl::Seconds(1), .durable = true, .expire_after = kLife});
    sim::ClusterOptions options{.seed = GetParam(), .nodes = names, .workers = 1 + GetParam() % 2};
    options.config.shards = 6;
    options.on_disk = true;
    options.node.membership.clock_patience = patience;
    cluster_ = std::make_unique<sim::Cluster>(options, registry_);
    SetClock(names.back(), ahead);
    client_ = &cluster_->AddClient("client");
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  void SetClock(const std::string& node, absl::Duration ahead) {
    cluster_->world().SetWallClock(node, ahead);
  }
  // Makes idle actors, and as many whose reminders are due after `seconds`.
  void Fill(uint32_t seconds) {
    Place("idle", kDockets);
    for (uint64_t i = 0; i < kDockets; ++i)
      cluster_->Await(DocketAt(absl::StrCat("reminded", i)).Remind(seconds));
    cluster_->Run(absl::Seconds(3));
  }
  uint64_t Idle() { return CountKeys("idle", {}); }
  uint64_t Reminded() { return CountKeys("reminded", {.where = "total = 1"}); }
  uint64_t CountKeys(std::string_view prefix, ActorQuery query) {
    const auto has_prefix = [prefix](const std::string& key) { return key.starts_with(prefix); };
    return static_cast<uint64_t>(std::ranges::count_if(AllKeys(query), has_prefix));
  }
  void Reboot(const std::string& node, absl::Duration ahead) {
    cluster_->Kill(node, SimDiskAfter::kKeep);
    SetClock(node, ahead);
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  void AwaitPrimaries(const std::string& node) {
    ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->node(node).primaries() > 0; }));
  }
  absl::Status Confirm() {
    const OperatorRequest request{OperatorRequest::Kind::kConfirmClock, {}};
    auto asked = AskNode(ClientAccess(*client_).host(), cluster_->AddressOf("a"), "troupe", request,
                         absl::Seconds(5));
    return cluster_->Await(kj::mv(asked)).status;
  }
  // Call it right after Fill(100). Nothing may come early, and nothing late.
  void ExpectAllOnTime(const std::function<void()>& meanwhile) {
    const absl::Time filled = cluster_->world().Now();
    const auto run_to = [&](absl::Duration time) {
      ASSERT_LT(cluster_->world().Now(), filled + time);
      cluster_->Run(filled + time - cluster_->world().Now());
    };
    meanwhile();
    run_to(absl::Seconds(90));
    EXPECT_EQ(Reminded(), 0u);
    run_to(absl::Seconds(102));
    EXPECT_EQ(Reminded(), kDockets);
    EXPECT_EQ(Idle(), kDockets);
    run_to(kLife * 5 / 4);
    EXPECT_EQ(Idle(), 0u);
  }
};

TEST_P(WrongClockTest, AJumpOfOneClockChangesNothingAndStatusNamesTheNode) {
  Found({"a", "b", "c"});
  Fill(100);
  ExpectAllOnTime([&] { SetClock("c", kFar); });
  EXPECT_THAT(Summary(Report()), HasSubstr("c: its clock is 400 days ahead of the cluster's time"));
  SetClock("c", {});
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Summary(Report()), HasSubstr("All is well"));
}

TEST_P(WrongClockTest, NodesThatUseTheirOwnClocksAreFoundOut) {
  Found({"a", "b", "c"}, {}, /*patience=*/absl::ZeroDuration());
  Fill(100);
  SetClock("c", kFar);
  cluster_->Run(kFollowed);
  EXPECT_GT(Reminded(), 0u);
  EXPECT_LT(Idle(), kDockets);
}

TEST_P(WrongClockTest, ANodeThatBootsInTheFutureChangesNothing) {
  Found({"a", "b", "c"});
  Fill(100);
  ExpectAllOnTime([&] {
    Reboot("c", kFar);
    AwaitPrimaries("c");
  });
}

TEST_P(WrongClockTest, AFounderWithAWrongClockStoresRightTimes) {
  Found({"a", "b", "c"}, GetParam() % 2 == 0 ? kFar : -kFar);
  AwaitPrimaries("c");
  Fill(100);
  ExpectAllOnTime([&] { Reboot("c", {}); });
}

TEST_P(WrongClockTest, OneRightClockIsEnoughWhileTheOtherIsDown) {
  Found({"a", "b", "c"});
  Fill(100);
  ExpectAllOnTime([&] {
    for (const char* node : {"a", "b", "c"}) cluster_->PowerOff(node, SimDiskAfter::kKeep);
    SetClock("c", kFar);
    for (const char* node : {"c", "b"}) cluster_->Restart(node);
    cluster_->Run(kFollowed);
    EXPECT_THAT(Report().nodes.back().answer.notice, HasSubstr("400 days ahead"));
  });
}

TEST_P(WrongClockTest, OfTwoNodesTheOneWhoseClockJumpsKeepsTheTime) {
  Found({"a", "b"});
  Fill(100);
  ExpectAllOnTime([&] { SetClock("b", kFar); });
}

TEST_P(WrongClockTest, AJumpOfTheMajorityPrevails) {
  Found({"a", "b", "c"});
  Fill(100'000);
  for (const char* node : {"a", "b"}) SetClock(node, kFar);
  cluster_->Run(kFollowed);
  EXPECT_EQ(Reminded(), kDockets);
  EXPECT_EQ(Idle(), 0u);
  EXPECT_THAT(Summary(Report()), HasSubstr("c: its clock is 400 days behind"));
}

TEST_P(WrongClockTest, ALoneNodeHoldsExpiryAfterAJumpUntilAnOperatorConfirmsIt) {
  Found({"a"});
  Fill(100'000);
  EXPECT_THAT(Confirm().ToString(), HasSubstr("there is nothing to confirm"));
  SetClock("a", 2 * kDay);
  cluster_->Run(kFollowed);
  EXPECT_EQ(Reminded(), kDockets);
  Reboot("a", 2 * kDay);
  cluster_->Run(kFollowed);
  EXPECT_EQ(Idle(), kDockets);
  EXPECT_THAT(Summary(Report()), HasSubstr("`troupe confirm-clock`"));
  EXPECT_TRUE(Confirm().ok());
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Idle(), 0u);
  Reboot("a", 2 * kDay);
  EXPECT_EQ(Report().nodes.front().answer.notice, "");
}

TEST_P(WrongClockTest, ALoneNodeHoldsExpiryAfterARestartOfMoreThanThirtyDays) {
  Found({"a"});
  Fill(100'000);
  Reboot("a", 31 * kDay);
  cluster_->Run(kFollowed);
  EXPECT_EQ(Reminded(), kDockets);
  EXPECT_EQ(Idle(), kDockets);
  Reboot("a", 29 * kDay);
  EXPECT_THAT(Report().nodes.front().answer.notice, HasSubstr("29 days forwards"));
  Reboot("a", {});
  EXPECT_EQ(Report().nodes.front().answer.notice, "");
  Reboot("a", 29 * kDay);
  EXPECT_EQ(Report().nodes.front().answer.notice, "");
  cluster_->Run(kLife - absl::Seconds(5));  // Idle time counts from the end of an outage.
  EXPECT_EQ(Idle(), kDockets);
  cluster_->Run(kLife / 4 + absl::Seconds(5));
  EXPECT_EQ(Idle(), 0u);
}

TEST_P(WrongClockTest, ActorsThatALoneNodeServedInThePastOutliveTheCorrection) {
  Found({"a"});
  cluster_->Run(absl::Seconds(1));
  Reboot("a", -kFar);
  Fill(100'000);
  SetClock("a", {});
  cluster_->Run(kFollowed);
  EXPECT_EQ(Report().nodes.front().answer.notice, "");
  EXPECT_EQ(Idle(), kDockets);
  cluster_->Run(kLife);
  EXPECT_EQ(Idle(), 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, WrongClockTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 8))));

}  // namespace
}  // namespace troupe
