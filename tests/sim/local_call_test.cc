// Tests of calls between actors of one shard, which do not wait for replication to the followers
// (docs/protocol.md P6.24). Also tests several one-way calls (Tell()) in flight at once (C5).
#include "mutating.h"
#include "neighbor_fixture.h"
#include "seeds.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class LocalCallTest : public NeighborFixture {
 protected:
  // Starts six nodes, and creates the actors "{s}a" and "{s}b". Then cuts their primary off from
  // its followers. Returns the key of an actor that the primary can still reach.
  std::string StartCutOff() {
    Start({"a", "b", "c", "d", "e", "f"});
    const std::string far = FarFrom("{s}a");
    cluster_->Await(At("{s}a").Peek("{s}b", "", far));
    cluster_->Run(absl::Milliseconds(20));
    CutOffFollowersOf("{s}a");
    return far;
  }

  // Tests whether an unreplicated change can leak out of its shard. Adds 7 to "{s}b" while the
  // followers are cut off. A read-only method of "{s}a" then reads this value and shows it to an
  // actor in another shard. Returns the amount that has reached that actor while the followers are
  // still cut off.
  uint64_t LeakedByARead() {
    const std::string far = StartCutOff();
    auto added = Begin(At("{s}b").Add(7));
    cluster_->Run(absl::Milliseconds(10));
    auto peeked = Begin(At("{s}a").Peek("{s}b", "", far));
    cluster_->Run(absl::Milliseconds(40));
    const uint64_t leaked = log_.added[far];
    cluster_->Heal();
    EXPECT_EQ(cluster_->Await(kj::mv(peeked)), 7u);
    return leaked;
  }

  // Sends 100 numbers by one-way calls to an actor that refuses two of them for a while. Returns
  // how many numbers arrived out of order.
  uint64_t DisorderAfterRefusals(const std::string& to) {
    Start({"a", "b", "c"});
    log_.refusals = {{3, 2}, {60, 1}};
    cluster_->Await(At("{s}a").TellMany(to, 100));
    EXPECT_TRUE(cluster_->RunUntil([&] { return log_.taken == 100; }));
    return log_.out_of_order;
  }
};

TEST_P(LocalCallTest, RunsWithoutTheReplicasButItsCallerAnswersOnlyWithThem) {
  StartCutOff();
  bool answered = false;
  auto added = Begin(At("{s}a").AddMany("{s}b", 1000))
                   .then([&](uint64_t value) {
                     answered = true;
                     return value;
                   })
                   .eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(50));
  EXPECT_EQ(log_.added["{s}b"], 1000u);
  EXPECT_FALSE(answered);
  cluster_->Heal();
  EXPECT_EQ(cluster_->Await(kj::mv(added)), 1000u);
}

TEST_P(LocalCallTest, ThatIsToldRunsWithoutTheReplicas) {
  StartCutOff();
  auto told = Begin(At("{s}a").TellMany("{s}b", 1000));
  cluster_->Run(absl::Milliseconds(50));
  EXPECT_EQ(log_.taken, 1000u);
  EXPECT_EQ(log_.out_of_order, 0u);
}

TEST_P(LocalCallTest, ItsAnswerLeavesTheShardOnlyWhenItIsFinal) {
  const std::string far = StartCutOff();
  auto passed = Begin(At("{s}a").Pass("{s}b", far));
  cluster_->Run(absl::Milliseconds(50));
  EXPECT_EQ(log_.added["{s}b"], 1u);
  EXPECT_EQ(log_.added[far], 0u);
  cluster_->Kill(cluster_->PrimaryOf(IdOf("{s}a")));
  cluster_->Await(kj::mv(passed));
  EXPECT_EQ(ValueOf("{s}b"), 1u);
  EXPECT_EQ(ValueOf(far), 1u);
}

TEST_P(LocalCallTest, AReadPassesOnOnlyWhatIsFinal) { EXPECT_EQ(LeakedByARead(), 0u); }

TEST_P(LocalCallTest, AnAnswerThatLeavesBeforeItIsFinalIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kExposedNotAwaited);
  EXPECT_EQ(LeakedByARead(), 7u);
}

TEST_P(LocalCallTest, AReadAnswersItsClientOnlyWhenWhatItSawIsFinal) {
  StartCutOff();
  auto added = Begin(At("{s}b").Add(7));
  cluster_->Run(absl::Milliseconds(10));
  EXPECT_FALSE(
      cluster_->TryAwait(At("{s}a").Peek("{s}b", "", "").AsPromise(), absl::Milliseconds(100)));
}

TEST_P(LocalCallTest, TakesEffectOnceThroughKills) {
  Start({"a", "b", "c"});
  Random random(GetParam());
  uint64_t calls = 0;
  for (int round = 0; round < 8; ++round) {
    std::vector<kj::Promise<void>> open;
    for (int i = 0; i < 10; ++i, calls += 30) {
      open.push_back(Begin(At("{s}a").AddMany("{s}b", 30)).ignoreResult());
      open.push_back(Begin(At("{s}teller").TellMany("{s}taker", 30)));
      cluster_->Run(absl::Microseconds(static_cast<int64_t>(random.Below(400))));
    }
    const std::string victim = cluster_->PrimaryOf(IdOf("{s}a"));
    cluster_->Kill(victim);
    for (auto& call : open) cluster_->Await(kj::mv(call));
    cluster_->Restart(victim);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  EXPECT_EQ(ValueOf("{s}a"), calls);
  EXPECT_EQ(ValueOf("{s}b"), calls);
  EXPECT_EQ(ValueOf("{s}taker"), calls);
  EXPECT_EQ(log_.out_of_order, 0u);
}

TEST_P(LocalCallTest, ThatReadsMayWaitFailAndBeLate) {
  Start({"a", "b", "c"});
  cluster_->Await(At("{s}b").Add(5));
  EXPECT_EQ(cluster_->Await(At("{s}a").Peek("{s}b", "slowly", "")), 5u);
  EXPECT_THAT(ErrorOf(At("{s}a").Peek("{s}b", "fail", "").AsPromise().ignoreResult()),
              HasSubstr("told to fail"));
  EXPECT_THAT(ErrorOf(At("{s}a").Peek("{s}b", "hastily", "").AsPromise().ignoreResult()),
              AllOf(HasSubstr("no answer from actor"), HasSubstr("Neighbor/{s}b")));
}

TEST_P(LocalCallTest, ThatReadsAndWaitsKeepsChangesWaiting) {
  Start({"a", "b", "c"});
  cluster_->Await(At("{s}b").Add(5));
  auto peeked = Begin(At("{s}a").Peek("{s}b", "slowly", ""));
  cluster_->Run(absl::Milliseconds(100));
  EXPECT_EQ(cluster_->Await(At("{s}b").Add(1)), 6u);
  EXPECT_EQ(cluster_->Await(kj::mv(peeked)), 5u);
}

TEST_P(LocalCallTest, ThatReadsDoesNotOvertakeAChange) {
  Start({"a", "b", "c"});
  for (uint64_t i = 1; i <= 3; ++i) EXPECT_EQ(cluster_->Await(At("{s}a").AddAndLook("{s}b")), i);
}

TEST_P(LocalCallTest, ATurnWithMoreCallsThanItsJournalTakesFails) {
  Start({"a"});
  EXPECT_THAT(ErrorOf(At("{s}a").AddMany("{s}b", kStepsMax + 1).AsPromise().ignoreResult(),
                      absl::Seconds(1)),
              HasSubstr("the journal of this method of Neighbor/{s}a is full"));
  const uint64_t value = cluster_->Await(At("{s}a").AddMany("{s}b", 1));
  EXPECT_EQ(ValueOf("{s}b"), value);
}

TEST_P(LocalCallTest, WaitsForTheReplicasOnceTheNextBatchIsFull) {
  StartCutOff();
  auto filled = Begin(At("{s}a").FillMany(30, 1 << 20));
  cluster_->Run(absl::Milliseconds(100));
  EXPECT_LT(log_.filled, 20u);
  cluster_->Heal();
  cluster_->Await(kj::mv(filled));
}

TEST_P(LocalCallTest, ALongChainOfReadsDoesNotFillTheStack) {
  Start({"a"});
  // In the second round all actors are in memory, so the reads bypass their mailboxes.
  for (int i = 0; i < 2; ++i) EXPECT_EQ(cluster_->Await(At("{chain}").Descend(6000)), 6000u);
}

TEST_P(LocalCallTest, ActorsThatTellEachOtherWithoutEndLetOthersRun) {
  Start({"a", "b", "c"});
  cluster_->Await(At("{s}a").Bounce("{s}b"));
  EXPECT_EQ(cluster_->Await(At("{s}b").Add(1)), 1u);
  EXPECT_GT(log_.bounces, 100u);
}

TEST_P(LocalCallTest, AnActorWithAFullMailboxLetsOthersRun) {
  auto options = Options();
  options.world.work = SimWork::Typical();
  options.world.work.turn = absl::Milliseconds(1);
  Start({"a"}, options);
  std::vector<kj::Promise<uint64_t>> open;
  for (const char* key : {"{s}a", "{s}b", "{s}c"}) {
    for (int i = 0; i < 200; ++i) open.push_back(Begin(At(key).Add(1)));
  }
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.added["{s}a"] >= 150; }));
  EXPECT_GT(log_.added["{s}b"], 100u);
  EXPECT_GT(log_.added["{s}c"], 100u);
}

TEST_P(LocalCallTest, CallersThatCallAgainAtOnceDoNotStarveTheOthers) {
  auto options = Options();
  options.world.work = SimWork::Typical();
  options.world.work.turn = absl::Milliseconds(3);
  Start({"a"}, options);
  const auto call_for_ever = [this](std::string key) -> Task<void> {
    for (;;) co_await At(key).Add(1);
  };
  std::vector<kj::Promise<void>> callers;
  for (int i = 0; i < 32; ++i) callers.push_back(Begin(call_for_ever(absl::StrCat("{s}", i))));
  ASSERT_TRUE(cluster_->RunUntil([&] {
    return std::ranges::any_of(log_.added, [](const auto& actor) { return actor.second >= 20; });
  }));
  for (int i = 0; i < 32; ++i) EXPECT_GE(log_.added[absl::StrCat("{s}", i)], 15u) << i;
}

// ---- Tell() calls that are under way at the same time

TEST_P(LocalCallTest, OneWayCallsToAnotherShardShareTheirRoundTrips) {
  Start({"a", "b", "c", "d", "e", "f"});
  const std::string far = FarFrom("{s}a");
  const auto time_for = [&](uint64_t calls) {
    const absl::Time start = cluster_->world().Now();
    const uint64_t all = log_.taken + calls;
    auto told = Begin(At("{s}a").TellMany(far, calls));
    EXPECT_TRUE(cluster_->RunUntil([&] { return log_.taken == all; }));
    return cluster_->world().Now() - start;
  };
  time_for(1);
  EXPECT_LT(time_for(1000), 40 * time_for(1));
  EXPECT_EQ(log_.out_of_order, 0u);
}

TEST_P(LocalCallTest, OneWayCallsStayInOrderThoughSomeAreRefused) {
  EXPECT_EQ(DisorderAfterRefusals("elsewhere"), 0u);
}

TEST_P(LocalCallTest, OneWayCallsWithinAShardStayInOrderThoughSomeAreRefused) {
  EXPECT_EQ(DisorderAfterRefusals("{s}b"), 0u);
}

TEST_P(LocalCallTest, AOneWayCallThatOvertakesARetryIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kRetryOvertaken);
  EXPECT_GT(DisorderAfterRefusals("elsewhere"), 0u);
}

TEST_P(LocalCallTest, SlowOneWayCallsDoNotKeepAClientWaiting) {
  Start({"a", "b", "c"});
  log_.take_lasts = absl::Milliseconds(300);
  cluster_->Await(At("{s}a").TellMany("elsewhere", 200));
  cluster_->Run(absl::Milliseconds(100));
  EXPECT_TRUE(cluster_->TryAwait(At("elsewhere").Look("").AsPromise(), absl::Seconds(1)));
  EXPECT_TRUE(cluster_->RunUntil([&] { return log_.taken == 10; }));
  EXPECT_EQ(log_.out_of_order, 0u);
}

using ManyOneWayCallsTest = NeighborFixture;

// A worker can have at most 65,536 unanswered calls. The actors here make 68,000 one-way calls. All
// must arrive, and other calls must still get through meanwhile.
TEST_P(ManyOneWayCallsTest, LeaveRoomForOtherCallsAndAllArrive) {
  Start({"a"});
  log_.take_lasts = absl::Milliseconds(300);
  for (int i = 0; i < 17; ++i) {
    const std::string teller = "{s}" + std::to_string(i);
    cluster_->Await(At(teller).TellEach(teller + "/", 4000));
  }
  ASSERT_EQ(log_.taken, 0u);
  EXPECT_EQ(cluster_->Await(At("{s}a").AddMany("{s}b", 1)), 1u);
  EXPECT_TRUE(cluster_->RunUntil([&] { return log_.taken == 17 * 4000; }));
  EXPECT_EQ(log_.out_of_order, 0u);
}

TEST_P(ManyOneWayCallsTest, DoNotTakeThePlacesOfClientsInTheMailbox) {
  Start({"a"});
  log_.take_lasts = absl::Milliseconds(5);
  std::vector<kj::Promise<void>> told;
  for (int i = 0; i < 1500; ++i) told.push_back(Begin(At(std::to_string(i)).TellMany("hub", 1)));
  cluster_->Run(absl::Seconds(1));
  ASSERT_LT(log_.taken, 1500u - 1024);
  const uint64_t before = log_.taken;
  EXPECT_LT(cluster_->Await(At("hub").Look("")), before + 100);
  EXPECT_TRUE(cluster_->RunUntil([&] { return log_.taken == 1500; }));
}

using ManyReadersTest = NeighborFixture;

TEST_P(ManyReadersTest, TheirCallsHaveTheMailboxLimitOfActorsAndLeaveRoomForClients) {
  Start({"a"});
  log_.take_lasts = absl::Seconds(2);
  auto busy = Begin(At("hub").Take(1));
  std::vector<kj::Promise<uint64_t>> peeks;
  for (int i = 0; i < 1500; ++i) peeks.push_back(Begin(At(std::to_string(i)).Peek("hub", "", "")));
  cluster_->Run(absl::Seconds(1));
  ASSERT_EQ(log_.taken, 0u);
  EXPECT_EQ(cluster_->Await(At("hub").Add(1)), 2u);
  size_t ahead_of_client = 0;
  for (auto& peek : peeks) ahead_of_client += cluster_->Await(kj::mv(peek)) == 1;
  EXPECT_EQ(ahead_of_client, 64u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ManyReadersTest, ::testing::ValuesIn(SeedsOr(1, 1)));
INSTANTIATE_TEST_SUITE_P(Seeds, ManyOneWayCallsTest, ::testing::ValuesIn(SeedsOr(1, 1)));
INSTANTIATE_TEST_SUITE_P(Seeds, LocalCallTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
