// Tests of the calls for which methods wait, and of their journals (docs/channels.md C9 to C14).
#include <climits>
#include <set>

#include "mutating.h"
#include "neighbor_fixture.h"
#include "puppet.troupe.h"
#include "seeds.h"
#include "troupe/membership/service/operator_call.h"

namespace troupe {
namespace {

class JournalTest : public NeighborFixture {
 protected:
  void StartAnew(const ReplicaMutations& mutations = kNoMutations) {
    cluster_ = nullptr;
    log_ = {};
    StartWith({"a", "b", "c", "d", "e"}, mutations);
  }
  std::string NodeOf(const std::string& key) { return cluster_->PrimaryOf(IdOf(key)); }

  // Each of `takers` told calls adds 1 and fails. Their next attempts come after `outage`. Returns
  // how many of them have added twice.
  enum class Disk { kUnused, kFull };
  uint64_t DoubledBy(absl::Duration outage, uint64_t takers, Disk disk = Disk::kUnused) {
    if (disk == Disk::kFull) registry_ = registry_.OnDisk();
    Start({"a"});
    cluster_->world().SetMemory("a", 16 << 20, [] { return 0; });
    log_.take_adds_to = "account";
    log_.refusals[1] = INT_MAX;
    cluster_->Await(At("teller").TellEach("taker", takers));
    cluster_->Run(absl::Seconds(4));
    if (disk == Disk::kFull) {
      cluster_->world().disk("a").Set(SimDiskFault::kFull);
      ErrorOf(At("taker0").SlowAdd());
    }
    cluster_->RemoveClient("client");
    cluster_->Pause("a");
    cluster_->Run(outage);
    log_.refusals[1] = 0;
    cluster_->Resume("a");
    cluster_->Run(absl::Seconds(1));
    cluster_->world().disk("a").Clear(SimDiskFault::kFull);
    EXPECT_TRUE(cluster_->RunUntil([&] { return log_.taken == takers; }));
    return log_.added["account"] - takers;
  }
};

TEST_P(JournalTest, ARepeatedMethodSendsNothingTwiceAndLeavesNothingBehind) {
  for (const std::string callee : {"{s}b", "elsewhere"}) {
    StartAnew();
    log_.add_many_waits = absl::Seconds(2);
    auto adding = Begin(At("{s}a").AddMany(callee, 300));
    ASSERT_TRUE(cluster_->RunUntil([&] { return log_.added[callee] >= 150; }));
    cluster_->Run(absl::Milliseconds(5));
    EXPECT_GE(Logged(Letter::Kind::kStep), 150u);
    cluster_->Kill(NodeOf("{s}a"));
    EXPECT_EQ(cluster_->Await(kj::mv(adding)), 300u);
    EXPECT_EQ(ValueOf(callee), 300u);
    cluster_->Run(absl::Seconds(2));
    EXPECT_EQ(Logged(Letter::Kind::kStep) + Logged(Letter::Kind::kAnswer), 0u);
  }
}

TEST_P(JournalTest, ARepeatedMethodHearsItsAnswersInTheSameOrder) {
  for (const bool without : MutationOffAndOn()) {
    StartAnew({.replay_unordered = without});
    auto racing = Begin(At("racer").Race("slow", "fast", "report"));
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(NodeOf("racer"));
    EXPECT_THAT(ErrorOf(kj::mv(racing)),
                ::testing::HasSubstr(without ? "RetryMismatch" : "no error"));
    EXPECT_EQ(ValueOf("report"), 2u);
  }
}

TEST_P(JournalTest, AnswersThatTwoPrimariesHaveHeardKeepTheirOrder) {
  StartAnew();
  const std::string slow = FarFrom("racer");
  log_.take_lasts = absl::Seconds(1);
  auto busy = Begin(At(slow).Take(1));
  auto racing = Begin(At("racer").Race(slow, "fast", "report"));
  for (int i = 0; i < 2; ++i) {
    cluster_->Run(absl::Milliseconds(650));
    cluster_->Kill(NodeOf("racer"));
  }
  EXPECT_EQ(ErrorOf(kj::mv(racing)), "no error");
  EXPECT_EQ(ValueOf("report"), 2u);
}

TEST_P(JournalTest, ARepeatedMethodReadsWhatItReadBefore) {
  for (const bool without : MutationOffAndOn()) {
    for (const std::string seat : {"{s}active", "{s}idle", "elsewhere"}) {
      StartAnew({.query_forgotten = without});
      ValueOf("{s}active");
      auto taking = Begin(At("{s}a").AddIfZero(seat));
      cluster_->Run(absl::Milliseconds(500));
      cluster_->Kill(NodeOf("{s}a"));
      EXPECT_NE(cluster_->Await(kj::mv(taking)), without) << seat;
      EXPECT_EQ(ValueOf(seat), 1u);
      cluster_->Run(absl::Seconds(2));
      EXPECT_EQ(Logged(Letter::Kind::kStep), 0u);
    }
  }
}

// Takes the seat if it is free, and fails otherwise.
class GuestActor final : public Puppet::Actor {
  Task<void> Act() override {
    auto seat = context().Get<Neighbor>("seat");
    auto with_other_arguments = seat.Look(absl::FormatTime(context().WallNow()));
    co_await with_other_arguments;
    const uint64_t taken = co_await seat.Look("");
    if (taken > 0) co_await Fail("the seat is taken");
    co_await seat.Add(1);
    co_await context().Sleep(absl::Seconds(1));
  }
  Task<uint64_t> Count() override { co_return 0; }
  void Save(PuppetState::Builder) const override {}
  void Load(PuppetState::Reader) override {}
};

TEST_P(JournalTest, ARepeatedMethodReadsTheSameFromATypeThatItsNodeDoesNotHost) {
  registry_.Host<GuestActor>({.role = "guests"});
  auto options = Options();
  options.roles = {{"a", {"default"}}, {"b", {"guests"}}, {"c", {"guests"}}};
  Start({"a", "b", "c"}, options);
  auto guest = client_->Get<Puppet>("guest");
  auto taking = Begin(guest.Act());
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(cluster_->PrimaryOf(guest.id()));
  EXPECT_EQ(ErrorOf(kj::mv(taking)), "no error");
  EXPECT_EQ(ValueOf("seat"), 1u);
}

TEST_P(JournalTest, WhatAMethodHasReadIsSafeBeforeItLeavesTheCluster) {
  StartAnew();
  const std::string price = FarFrom("buyer");
  auto done = Begin(At("buyer").LookAndSend(price));
  ASSERT_TRUE(cluster_->RunUntil([&] { return !log_.sent.empty(); }));
  cluster_->Await(At(price).Add(5));
  cluster_->Kill(NodeOf("buyer"));
  cluster_->Await(kj::mv(done));
  EXPECT_THAT(log_.sent, ::testing::ElementsAre(0, 0));
}

TEST_P(JournalTest, ARepeatedMethodMissesTheSameDeadline) {
  for (const bool without : MutationOffAndOn()) {
    StartAnew({.time_out_forgotten = without});
    log_.take_lasts = absl::Seconds(1);
    auto done = Begin(At("caller").AddOrGiveUp("slow", "report"));
    cluster_->Run(absl::Seconds(2));
    cluster_->Kill(NodeOf("caller"));
    EXPECT_THAT(ErrorOf(kj::mv(done)),
                ::testing::HasSubstr(without ? "RetryMismatch" : "no error"));
    EXPECT_EQ(ValueOf("report"), 2u);
  }
}

TEST_P(JournalTest, ADirectCallIsAStep) {
  for (const bool without : MutationOffAndOn()) {
    StartAnew({.direct_step_forgotten = without});
    log_.add_many_waits = absl::Seconds(2);
    auto adding = Begin(At("{s}a").AddMany("{s}b", 10));
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(NodeOf("{s}a"));
    cluster_->Await(kj::mv(adding));
    EXPECT_EQ(ValueOf("{s}b") > 10, without);
  }
}

TEST_P(JournalTest, DirectCallsRaceOnlyOnce) {
  StartAnew();
  for (const char* key : {"{s}b", "{s}c"}) ValueOf(key);  // Activates them.
  auto racing = Begin(At("{s}a").RaceBackwards("{s}b", "{s}c", "report"));
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(NodeOf("{s}a"));
  EXPECT_EQ(ErrorOf(kj::mv(racing)), "no error");
  EXPECT_EQ(ValueOf("report"), 1u);
}

TEST_P(JournalTest, ADirectCallThatWaitsSurvivesAFailover) {
  StartAnew();
  auto done = Begin(At("{s}a").AddAndReport("{s}b", "report"));
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.added.contains("report"); }));
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(NodeOf("{s}a"));
  EXPECT_EQ(ErrorOf(kj::mv(done)), "no error");
  EXPECT_EQ(ValueOf("{s}b"), 1u);
  EXPECT_EQ(ValueOf("report"), 1u);
}

TEST_P(JournalTest, ADirectCallWhoseSaveFailsIsUndoneAndAnswered) {
  StartAnew();
  cluster_->Await(At("{s}b").Add(5));
  log_.save_fails = true;
  EXPECT_THAT(ErrorOf(At("{s}a").Pass("{s}b", "report")), ::testing::HasSubstr("told not to save"));
  log_.save_fails = false;
  EXPECT_EQ(ValueOf("{s}b"), 5u);
  EXPECT_FALSE(log_.added.contains("report"));
}

TEST_P(JournalTest, AToldCallThatIsRepeatedMakesItsCallsOnce) {
  for (const bool without : MutationOffAndOn()) {
    StartAnew({.attempt_forgotten = without});
    log_.take_adds_to = "account";
    log_.refusals[1] = 12;
    cluster_->Await(At("teller").TellMany("taker", 1));
    cluster_->Run(absl::Seconds(4));
    cluster_->Kill(NodeOf("taker"));
    ASSERT_TRUE(cluster_->RunUntil([&] { return log_.taken == 1; }));
    EXPECT_EQ(ValueOf("account") > 1, without);
  }
}

TEST_P(JournalTest, OutlastsAnOutageOfSixDays) {
  EXPECT_EQ(DoubledBy(absl::Hours(6 * 24), 10), 0u);
}

TEST_P(JournalTest, EndsAfterAWeekOfRest) { EXPECT_EQ(DoubledBy(absl::Hours(8 * 24), 10), 10u); }

TEST_P(JournalTest, DoesNotAgeOnFullDisks) {
  EXPECT_EQ(DoubledBy(absl::Hours(2), 1500, Disk::kFull), 0u);
}

TEST_P(JournalTest, OldOnesKeepToTheirPartOfTheMemory) {
  EXPECT_NEAR(DoubledBy(absl::Hours(2), 1500), 500, 100);
  EXPECT_TRUE(cluster_->world().log().Contains("no room for old journals"));
}

// Tells another one to act, which notes the key that a Fetch() would have.
class FetcherActor final : public Puppet::Actor {
 public:
  explicit FetcherActor(std::set<Id128>& keys) : keys_(keys) {}

 private:
  Task<void> Act() override {
    if (context().key() == "teller") context().Tell<Puppet>("told").Act();
    if (context().key() == "told") keys_.insert(*context().TakeEffectId("url"));
    co_return;
  }
  Task<uint64_t> Count() override { co_return 0; }
  void Save(PuppetState::Builder) const override {}
  void Load(PuppetState::Reader) override {}
  std::set<Id128>& keys_;
};

TEST_P(JournalTest, NewRunsHaveNewNamesAfterEachStartFromTheSameDisk) {
  std::set<Id128> keys;
  registry_.Host<FetcherActor>([&] { return kj::heap<FetcherActor>(keys); }, {.durable = true});
  Start({"a"});
  SimDisk copy("copy", Random(1));
  for (const std::string client : {"first", "second", "third"}) {
    cluster_->Await(cluster_->AddClient(client).Get<Puppet>("teller").Act());
    cluster_->Run(absl::Seconds(1));
    cluster_->Kill("a", SimDiskAfter::kKeep);
    if (client == "first") copy.CopyFrom(cluster_->world().disk("a"));
    cluster_->world().disk("a").SetBack(copy, SimDiskPart::kAll);
    cluster_->Restart("a");
  }
  EXPECT_EQ(keys.size(), 3u);
}

TEST_P(JournalTest, BothCallerAndCalleeFailOverWhileTheyWait) {
  StartAnew();
  const std::string callee = FarFrom("caller");
  auto done = Begin(At("caller").AddAndReport(callee, "report"));
  cluster_->Run(absl::Milliseconds(3100));
  cluster_->Kill(NodeOf("caller"));
  ASSERT_TRUE(cluster_->RunUntil([&] { return log_.added.contains("report"); }));
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(NodeOf(callee));
  EXPECT_EQ(cluster_->Await(At(callee).Add(10)), 11u);
  EXPECT_EQ(ErrorOf(kj::mv(done)), "no error");
  EXPECT_EQ(ValueOf("report"), 1u);
}

TEST_P(JournalTest, ReadsAndChangesOfOneCallerKeepTheirOrder) {
  StartAnew();
  for (const std::string& callee : {std::string("{s}b"), FarFrom("{s}a")}) {
    EXPECT_EQ(cluster_->Await(At("{s}a").LookAndAdd(callee)), 0u);
    EXPECT_EQ(cluster_->Await(At("{s}a").AddAndLook(callee)), 2u);
  }
}

TEST_P(JournalTest, ABacklogOfAwaitedCallsKeepsNoClientOut) {
  StartAnew();
  std::vector<kj::Promise<uint64_t>> backlog;
  for (int i = 0; i < 300; ++i) backlog.push_back(Begin(At(std::to_string(i)).AddAndLook("sink")));
  cluster_->Run(absl::Milliseconds(200));  // Their calls take 3 s in all.
  const auto sink = At("sink").WithDeadline(absl::Seconds(1));
  auto first = Begin(sink.Add(1000));
  EXPECT_GT(cluster_->Await(sink.Look("")), 1000u);
  for (auto& call : backlog) cluster_->Await(kj::mv(call));
  EXPECT_EQ(ValueOf("sink"), 1300u);
}

TEST_P(JournalTest, ACallThatIsLateOnItsWayDoesNotRun) {
  StartAnew();
  const std::string callee = FarFrom("caller");
  cluster_->Cut(NodeOf("caller"), NodeOf(callee));
  EXPECT_NE(ErrorOf(At("caller").WithDeadline(absl::Milliseconds(100)).Pass(callee, "report")),
            "no error");
  cluster_->Run(absl::Milliseconds(50));
  cluster_->Heal();
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(ValueOf(callee), 0u);
  EXPECT_EQ(Logged(Letter::Kind::kAsk), 0u);
}

TEST_P(JournalTest, ACallToALostShardDoesNotRunInItsNextLineage) {
  auto options = Options();
  options.config.replicas = 1;
  Start({"a", "b", "c"}, options);
  const std::string callee = FarFrom("caller"), node = NodeOf(callee);
  cluster_->Kill(node);
  cluster_->Restart(node);
  ASSERT_TRUE(cluster_->RunUntil([&] { return ShardFor(callee).state == ShardState::kLost; }));
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(ErrorOf(At("caller").Pass(callee, "report")), ::testing::HasSubstr("StateLost"));
  cluster_->Await(AskNode(cluster_->world().machine("client").control(), cluster_->AddressOf(node),
                          "troupe", {OperatorRequest::Kind::kRecoverShards, {}},
                          absl::Seconds(20)));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(ValueOf(callee), 0u);
}

TEST_P(JournalTest, AFailoverDoesNotGiveAWaitingCallMoreTime) {
  StartAnew();
  const std::string callee = FarFrom("caller");
  auto blocking = Begin(At(callee).ReportSlowly("report"));  // For 2 s, and again after the kill.
  auto waiting = Begin(At("caller").WithDeadline(absl::Seconds(3)).Pass(callee, "other"));
  cluster_->Run(absl::Milliseconds(1800));
  cluster_->Kill(NodeOf(callee));
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(ValueOf(callee), 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, JournalTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
