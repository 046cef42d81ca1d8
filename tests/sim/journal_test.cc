// Tests of the calls for which methods wait, and of their journals (docs/channels.md C9 to C12).
#include <set>

#include "journal_fixture.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/actors/module_context.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

using JournalTest = JournalFixture;

TEST_P(JournalTest, AReplayedMethodSendsNothingTwiceAndLeavesNothingBehind) {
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

TEST_P(JournalTest, AReplayedMethodHearsItsAnswersInTheSameOrder) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kReplayUnordered, without);
    StartAnew();
    for (const char* key : {"slow", "fast"})
      ValueOf(key);  // Both shards serve, so the race is fair.
    auto racing = Begin(At("racer").Race("slow", "fast", "report"));
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(NodeOf("racer"));
    EXPECT_EQ(EndOf(kj::mv(racing)), without ? kPaused : "no error");
    EXPECT_EQ(ValueOf("report"), 2u);
  }
}

// Each wait for something that is ready lets the other tasks go on.
Task<void> AddTwice(ActorContext& context, std::string first, uint64_t ready_waits) {
  co_await context.Get<Neighbor>(first).Add(1);
  for (uint64_t i = 0; i < ready_waits; ++i) co_await Task<void>(kj::READY_NOW);
  co_await context.Get<Neighbor>("sum").Add(ready_waits);
}

TEST_P(JournalTest, TheTasksOfAReplayedMethodInterleaveAsBefore) {
  HostPuppets();
  for (const std::string shard : {"{s}", "{other}"}) {
    strings_.task = [&shard](ActorContext& context) -> Task<void> {
      auto slow = AddTwice(context, shard + "a", 5), quick = AddTwice(context, shard + "b", 1);
      co_await slow;
      co_await quick;
      co_await context.Sleep(absl::Seconds(1));
    };
    StartAnew();
    for (const char* key : {"a", "b"}) ValueOf(shard + key);  // Their answers then come together.
    EXPECT_EQ(ActThroughAKill("{s}"), "no error") << shard;
    EXPECT_EQ(ValueOf("sum"), 6u);
  }
}

TEST_P(JournalTest, ANewCongestionDoesNotRefuseWhatAReplayedMethodHasToldBefore) {
  strings_.task = [](ActorContext& context) -> Task<void> {
    context.Tell<Neighbor>("sink").Add(1);
    co_await context.Get<Neighbor>("account").Add(1);
    co_await context.Sleep(absl::Seconds(5));
  };
  HostPuppets();
  StartAnew();
  auto payer = client_->Get<Puppet>("payer");
  while (cluster_->PrimaryOf(payer.id()) == NodeOf("sink"))
    payer = client_->Get<Puppet>(payer.id().key + "+");
  auto paying = Begin(payer.Act());
  log_.take_lasts = absl::Seconds(1);
  cluster_->Await(At("flooder").TellMany("sink", 50'000));
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(ErrorOf(client_->Get<Puppet>("new").Act()), ::testing::HasSubstr("too many wait"));
  cluster_->Kill(cluster_->PrimaryOf(payer.id()));
  EXPECT_EQ(ErrorOf(kj::mv(paying)), "no error");
}

TEST_P(JournalTest, AnswersThatTwoPrimariesHaveHeardKeepTheirOrder) {
  StartAnew();
  const std::string slow = FarFrom("racer");
  log_.take_lasts = absl::Seconds(1);
  ValueOf(slow);  // The client has its link, so that its next call comes first.
  auto busy = Begin(At(slow).Take(1));
  auto racing = Begin(At("racer").Race(slow, "fast", "report"));
  for (int i = 0; i < 2; ++i) {
    cluster_->Run(absl::Milliseconds(650));
    cluster_->Kill(NodeOf("racer"));
  }
  EXPECT_EQ(ErrorOf(kj::mv(racing)), "no error");
  EXPECT_EQ(ValueOf("report"), 2u);
}

TEST_P(JournalTest, AReplayedMethodReadsWhatItReadBefore) {
  for (const bool without : MutationOffAndOn()) {
    for (const std::string seat : {"{s}active", "{s}idle", "elsewhere"}) {
      const Mutating mutating(kQueryForgotten, without);
      StartAnew();
      ValueOf("{s}active");
      auto taking = Begin(At("{s}a").AddIfZero(seat));
      cluster_->Run(absl::Milliseconds(500));
      cluster_->Kill(NodeOf("{s}a"));
      EXPECT_EQ(EndOf(taking.then([](bool took) { EXPECT_TRUE(took); })),
                without ? kPaused : "no error")
          << seat;
      EXPECT_EQ(ValueOf(seat), 1u);
      cluster_->Run(absl::Seconds(2));
      EXPECT_EQ(Logged(Letter::Kind::kStep) > 0, without);
    }
  }
}

// Takes the seat if it is free, and fails otherwise.
Task<void> TakeSeat(ActorContext& context) {
  auto seat = context.Get<Neighbor>("seat");
  auto with_other_arguments =
      seat.Look(absl::FormatTime(ModuleContext::Of(context).node().host.clock().WallNow()));
  co_await with_other_arguments;
  const uint64_t taken = co_await seat.Look("");
  if (taken > 0) co_await Fail("the seat is taken");
  co_await seat.Add(1);
  co_await context.Sleep(absl::Seconds(1));
}

TEST_P(JournalTest, AReplayedMethodReadsTheSameFromATypeThatItsNodeDoesNotHost) {
  strings_.task = TakeSeat;
  HostPuppets({.role = "guests"});
  auto options = Options();
  options.roles = {{"a", {"default"}}, {"b", {"guests"}}, {"c", {"guests"}}};
  Start({"a", "b", "c"}, options);
  EXPECT_EQ(ActThroughAKill("guest"), "no error");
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

TEST_P(JournalTest, AReplayedMethodMissesTheSameDeadline) {
  StartAnew();
  log_.take_lasts = absl::Seconds(1);
  auto busy = Begin(At("slow").Take(1));
  auto done = Begin(At("caller").AddOrGiveUp("slow", "report"));
  cluster_->Run(absl::Seconds(2));
  cluster_->Kill(NodeOf("caller"));
  EXPECT_EQ(EndOf(kj::mv(done)), "no error");
  EXPECT_EQ(ValueOf("report"), 2u);
  EXPECT_EQ(ValueOf("slow"), 1u);
}

TEST_P(JournalTest, ADirectCallIsAStep) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kDirectStepForgotten, without);
    StartAnew();
    log_.add_many_waits = absl::Seconds(2);
    auto adding = Begin(At("{s}a").AddMany("{s}b", 10));
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(NodeOf("{s}a"));
    cluster_->Await(kj::mv(adding));
    EXPECT_EQ(ValueOf("{s}b") > 10, without);
  }
}

TEST_P(JournalTest, ADirectCallWithOtherArgumentsIsNoticed) {
  uint64_t runs = 0;
  strings_.task = [&](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("{s}sum").Add(++runs);
    co_await context.Sleep(absl::Seconds(1));
  };
  HostPuppets();
  StartAnew();
  ValueOf("{s}sum");
  EXPECT_EQ(ActThroughAKill("{s}"), kPaused);
  EXPECT_EQ(ValueOf("{s}sum"), 1u);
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

TEST_P(JournalTest, NewRunsHaveNewNamesAfterEachStartFromTheSameDisk) {
  std::set<Id128> keys;
  strings_.method = [&keys](ActorContext& context) {
    if (context.key() == "teller") context.Tell<Puppet>("told").Act();
    if (context.key() == "told")
      keys.insert(*ModuleContext::Of(context).TakeEffectId("url"));  // As Fetch() does.
  };
  HostPuppets({.durable = true});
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

TEST_P(JournalTest, CalleesWhoseStepsHaveOneNumberNameTheirEffectsApart) {
  std::set<Id128> keys;
  std::set<uint64_t> blamed;
  strings_.task = [&](ActorContext& context) -> Task<void> {
    if (context.key() == "caller") {
      for (const char* key : {"a", "b", "a"}) co_await context.Get<Puppet>(key).Act();
    } else if (context.key() == "told") {
      blamed.insert(UserCode::Current().occasion().call);  // If it crashed.
    } else {
      keys.insert(*ModuleContext::Of(context).TakeEffectId("url"));
      context.Tell<Puppet>("told").Act();
    }
  };
  HostPuppets();
  Start({"a"});
  cluster_->Await(client_->Get<Puppet>("caller").Act());
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(keys.size(), 3u);
  EXPECT_EQ(blamed.size(), 3u);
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
  cluster_->Partition(NodeOf("caller"), NodeOf(callee));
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
  ValueOf(callee);  // The client has its link, so that its next call comes first.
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
