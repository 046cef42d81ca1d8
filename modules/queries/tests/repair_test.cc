// Tests of what an operator does with paused runs and dead letters.
#include "journal_fixture.h"
#include "seeds.h"
#include "troupe/queries/queries.h"
#include "troupe/queries/repairs.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RepairTest : public JournalFixture {
 protected:
  using enum RepairAction;

  RepairTest() { HostPuppets(); }

  RepairReport Ask(RepairSubject subject, RepairAction action, std::string which) {
    RepairReport report = cluster_->Await(Repair(*client_, {subject, action, std::move(which)}));
    for (const kj::Exception& error : report.errors) ADD_FAILURE() << Words(error);
    return report;
  }
  RepairReport Runs(RepairAction action = kList, std::string which = "*") {
    return Ask(RepairSubject::kRuns, action, std::move(which));
  }
  RepairReport Letters(RepairAction action = kList, std::string which = "*") {
    return Ask(RepairSubject::kDeadLetters, action, std::move(which));
  }
  Puppet::Ref ThePuppet() { return client_->Get<Puppet>("{s}").WithDeadline(kDeadlineMax); }

  // Begins an act() that adds `amount_` to the neighbor `payee_`, and then 1 to "receipt". Its node
  // dies in between, and the replay finds another amount.
  kj::Promise<void> PauseAnAct() {
    StartAnew();
    strings_.task = [this](ActorContext& context) -> Task<void> {
      co_await context.Get<Neighbor>(payee_).Add(amount_);
      co_await context.Sleep(absl::Seconds(1));
      co_await context.Get<Neighbor>("receipt").Add(1);
    };
    auto acting = Begin(ThePuppet().Act());
    cluster_->Run(absl::Milliseconds(500));
    amount_ = 7;
    KillPuppet();
    cluster_->Run(absl::Seconds(5));
    return acting;
  }

  std::string payee_ = "payee";
  uint64_t amount_ = 5;
};

// ---- Runs

TEST_P(RepairTest, ListsAPausedRunWithItsReasonAndEffects) {
  auto acting = PauseAnAct();
  const RepairReport runs = Runs();
  ASSERT_EQ(runs.entries.size(), 1u);
  EXPECT_EQ(runs.entries[0].what, "Puppet.act on Puppet/{s}");
  EXPECT_THAT(runs.entries[0].trouble,
              HasSubstr("calls Neighbor.add on Neighbor/payee with other arguments"));
  EXPECT_THAT(runs.entries[0].effects, ElementsAre("Neighbor.add on Neighbor/payee"));
  EXPECT_EQ(Runs(kList, "Neighbor/*").count, 0u);
  KillPuppet();
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(Runs(kList, runs.entries[0].id).count, 1u);
}

TEST_P(RepairTest, ARetriedRunGoesOnOnlyIfItHasTheSameEffects) {
  auto acting = PauseAnAct();
  EXPECT_EQ(Runs(kRetry).count, 1u);
  cluster_->Run(absl::Seconds(3));
  amount_ = 5;
  EXPECT_EQ(Runs(kRetry, "Puppet/{s}").count, 1u);
  EXPECT_EQ(ErrorOf(kj::mv(acting)), "no error");
  EXPECT_EQ(ValueOf("payee"), 5u);
  EXPECT_EQ(ValueOf("receipt"), 1u);
  EXPECT_EQ(cluster_->Await(ThePuppet().Count()), 2u);
}

TEST_P(RepairTest, AnAcceptedEffectStandsForTheOneThatDiffers) {
  for (const std::string next_payee : {"payee", "other"}) {
    payee_ = "payee";
    amount_ = 5;
    auto acting = PauseAnAct();
    payee_ = next_payee;
    EXPECT_EQ(Runs(kAccept).count, 1u);
    EXPECT_EQ(ErrorOf(kj::mv(acting)), "no error");
    EXPECT_EQ(ValueOf("payee") + ValueOf("other"), 5u);
    EXPECT_EQ(ValueOf("receipt"), 1u);
  }
}

TEST_P(RepairTest, AnAcceptedReplayMayLeaveOutAnEffectWhichStays) {
  auto acting = PauseAnAct();
  strings_.task = [](ActorContext&) -> Task<void> { co_return; };
  EXPECT_EQ(Runs(kRetry).count, 1u);
  cluster_->Run(absl::Seconds(3));
  const RepairReport runs = Runs();
  ASSERT_EQ(runs.entries.size(), 1u);
  EXPECT_THAT(runs.entries[0].trouble, HasSubstr("has not replayed its effect Neighbor.add"));
  EXPECT_EQ(Runs(kAccept).count, 1u);
  EXPECT_EQ(ErrorOf(kj::mv(acting)), "no error");
  EXPECT_EQ(ValueOf("payee"), 5u);
  EXPECT_EQ(ValueOf("receipt"), 0u);
}

TEST_P(RepairTest, AnEndedRunKeepsItsEffectsAndStaysEnded) {
  auto acting = PauseAnAct();
  auto behind = Begin(ThePuppet().Count());
  EXPECT_EQ(Runs(kEnd).count, 1u);
  KillPuppet();
  EXPECT_THAT(ErrorOf(kj::mv(acting)), HasSubstr("an operator has ended Puppet.act"));
  EXPECT_EQ(cluster_->Await(kj::mv(behind)), 1u);
  EXPECT_EQ(ValueOf("payee"), 5u);
  EXPECT_EQ(ValueOf("receipt"), 0u);
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(Runs().count + Logged(Letter::Kind::kStep), 0u);
}

TEST_P(RepairTest, AnErasureEndsAPausedRun) {
  auto acting = PauseAnAct();
  cluster_->Await(ActorQueries(*client_).Erase<Puppet>("{s}"));
  EXPECT_THAT(ErrorOf(kj::mv(acting)), HasSubstr("erasure"));
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(Runs().count + Logged(Letter::Kind::kStep), 0u);
}

TEST_P(RepairTest, ARunThatOnlyWaitsSaysWhatForAndIsEndedOnlyByItsId) {
  StartAnew();
  log_.take_lasts = absl::Seconds(10);
  Tell([](ActorContext& context) { return context.Get<Neighbor>("slow").Take(1); });
  cluster_->Run(absl::Seconds(3));
  const RepairReport runs = Runs(kList, "Puppet/*");
  ASSERT_EQ(runs.entries.size(), 1u);
  EXPECT_EQ(runs.entries[0].waits_for, "Neighbor.take on Neighbor/slow");
  for (const RepairAction action : {kRetry, kAccept, kEnd}) EXPECT_EQ(Runs(action).skipped, 2u);
  EXPECT_EQ(Runs(kEnd, runs.entries[0].id).count, 1u);
  EXPECT_EQ(cluster_->Await(ThePuppet().Count()), 1u);
  cluster_->Run(absl::Seconds(20));
  EXPECT_EQ(successes_, 0);
  EXPECT_EQ(log_.taken, 1u);
  EXPECT_EQ(Letters().count, 0u);
}

// ---- Dead letters

TEST_P(RepairTest, ADeadLetterShowsItsCallAndRunsOnceWhenItIsRetried) {
  StartAnew();
  log_.save_fails = true;
  strings_.method = [](ActorContext& context) { context.Tell<Neighbor>("bob").Add(5); };
  cluster_->Await(ThePuppet().Act());
  cluster_->Run(absl::Seconds(1));
  const RepairReport letters = Letters(kShow);
  ASSERT_EQ(letters.entries.size(), 1u);
  const RepairEntry& dead = letters.entries[0];
  EXPECT_EQ(dead.what, "Neighbor.add on Neighbor/bob");
  EXPECT_EQ(dead.caller, "Puppet/{s}");
  EXPECT_THAT(dead.trouble, HasSubstr("told not to save"));
  EXPECT_EQ(MessageIn<Neighbor::AddParams>(dead.params)->getBy(), 5u);

  EXPECT_EQ(Letters(kRetry, dead.id).count, 1u);
  cluster_->Run(absl::Seconds(1));
  log_.save_fails = false;
  EXPECT_EQ(Letters(kRetry, dead.id).count, 0u);  // It has failed again, as another letter.
  EXPECT_EQ(Letters(kRetry, "Neighbor/b*").count, 1u);
  cluster_->Kill(NodeOf("bob"));
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(Letters(kRetry).count, 0u);
  EXPECT_EQ(ValueOf("bob"), 5u);
}

TEST_P(RepairTest, ManyDeadLettersOfOneActorAreRetriedInTheirOrderAndOnlyOnceEach) {
  StartAnew();
  strings_.method = [](ActorContext& context) {
    for (uint64_t i = 1; i <= 3000; ++i) context.Tell<Neighbor>("sink").Take(i);
  };
  log_.save_fails = true;
  cluster_->Await(ThePuppet().Act());
  for (int round = 0; round < 2; ++round) {
    cluster_->Run(absl::Seconds(10));
    EXPECT_EQ(Letters().entries.size(), 256u);
    log_ = {};
    log_.save_fails = round == 0;
    if (round == 1) cluster_->Kill(NodeOf("sink"));
    EXPECT_EQ(Letters(kRetry).count, 3000u);
  }
  ASSERT_TRUE(cluster_->RunUntil([this] { return log_.taken == 3000; }));
  EXPECT_EQ(log_.out_of_order, 0u);
}

TEST_P(RepairTest, ADeadLetterThatHasHadAnEffectCanOnlyBeDiscarded) {
  StartAnew();
  Tell([](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("card").Add(1);
    co_await Fail("no such address");
  });
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Letters().entries.at(0).effects, ElementsAre("Neighbor.add on Neighbor/card"));
  EXPECT_EQ(Letters(kRetry).skipped, 1u);
  EXPECT_EQ(Letters(kEnd).count, 1u);
  KillPuppet();
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(Letters().count, 0u);
  EXPECT_EQ(ValueOf("card"), 1u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RepairTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
