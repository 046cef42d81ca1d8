// Tests that a replay goes the same way as the first execution of its method, or is paused
// (docs/channels.md R5, R6).
#include <set>

#include "journal_fixture.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

class ReplayTest : public JournalFixture {
 protected:
  ReplayTest() { HostPuppets(); }
};

TEST_P(ReplayTest, SeesTheSameTimeAndTheSameRandomNumbers) {
  std::vector<std::string> seen;
  strings_.task = [&seen](ActorContext& context) -> Task<void> {
    const auto stamp = [&] { return absl::ToUnixMicros(context.Now()); };
    const int64_t began = stamp();
    co_await context.Get<Neighbor>(context.RandomId()).Add(began);
    co_await context.Sleep(absl::Milliseconds(1));  // A call within one shard may take no time.
    const int64_t later = stamp();
    co_await context.Get<Neighbor>("sum").Add(later + context.Random() % 1000);
    EXPECT_GT(later, began);
    seen.push_back(absl::StrCat(began, " ", later));
    co_await context.Sleep(absl::Seconds(1));
    EXPECT_GE(stamp() - later, 1'000'000);
  };
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kClockNotRecorded, without);
    StartAnew();
    seen.clear();
    EXPECT_EQ(ActThroughAKill("{s}"), without ? kPaused : "no error");
    EXPECT_EQ(log_.added.size(), 2u);
    EXPECT_EQ(std::ranges::count(seen, seen.front()), without ? 1 : 2);
  }
}

TEST_P(ReplayTest, EachRunHasRandomNumbersOfItsOwn) {
  std::set<uint64_t> drawn;
  strings_.method = [&drawn](ActorContext& context) {
    for (int i = 0; i < 10; ++i) drawn.insert(context.Random());
  };
  StartAnew();
  for (const char* key : {"a", "a", "b"}) cluster_->Await(client_->Get<Puppet>(key).Act());
  EXPECT_EQ(drawn.size(), 30u);
}

TEST_P(ReplayTest, GetsTheRecordedResultOfAnOffload) {
  uint64_t offloads = 0;
  strings_.task = [&offloads](ActorContext& context) -> Task<void> {
    auto counting = context.Offload([&offloads] { return ++offloads; });
    const uint64_t number = co_await counting;
    auto naming = context.Offload([&offloads] { return std::to_string(++offloads); });
    const std::string key = co_await naming;
    co_await context.Get<Neighbor>(key).Add(number);
    co_await context.Sleep(absl::Seconds(1));
  };
  StartAnew();
  EXPECT_EQ(ActThroughAKill("{s}"), "no error");
  EXPECT_EQ(offloads, 2u);
  EXPECT_EQ(ValueOf("2"), 1u);
}

TEST_P(ReplayTest, ThatCallsAnotherActorIsPausedBeforeTheCallLeaves) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kDivergenceIgnored, without);
    StartAnew();
    int executions = 0;
    strings_.task = [&](ActorContext& context) -> Task<void> {
      co_await context.Get<Neighbor>(std::to_string(++executions)).Add(1);
      co_await context.Sleep(absl::Seconds(1));
    };
    EXPECT_EQ(ActThroughAKill("{s}"), without ? "no error" : kPaused);
    EXPECT_EQ(ValueOf("1") + ValueOf("2"), without ? 2u : 1u);
  }
}

TEST_P(ReplayTest, ThatLeavesOutAnEffectIsPausedAndHoldsItsActorThroughFailovers) {
  StartAnew();
  int executions = 0;
  strings_.task = [&](ActorContext& context) -> Task<void> {
    if (++executions == 1 || executions == 4) co_await context.Get<Neighbor>("sum").Add(1);
    co_await context.Sleep(absl::Seconds(1));
  };
  EXPECT_EQ(ActThroughAKill("{s}"), kPaused);
  EXPECT_TRUE(HasLogged("has ended, but has not replayed its effect Neighbor.add on Neighbor/sum"));
  const auto puppet = client_->Get<Puppet>("{s}").WithDeadline(absl::Seconds(2));
  EXPECT_THAT(ErrorOf(puppet.Read()), ::testing::HasSubstr("paused"));
  for (const int next : {3, 4}) {
    const std::string node = cluster_->PrimaryOf(puppet.id());
    cluster_->Kill(node);
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->RunUntil([&] { return executions >= next; }));
    ASSERT_TRUE(cluster_->AwaitStable());
  }
  EXPECT_EQ(cluster_->Await(puppet.Count()), 2u);  // The act() has ended by itself.
  EXPECT_EQ(ValueOf("sum"), 1u);
}

TEST_P(ReplayTest, MayLeaveOutReadsAndAddOthers) {
  StartAnew();
  int executions = 0;
  strings_.task = [&](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>(std::to_string(++executions)).Look("");
    co_await context.Get<Neighbor>("sum").Add(1);
    if (executions > 1) co_await context.Get<Neighbor>("sum").Look("");
    co_await context.Get<Neighbor>("sum").Add(10);
    co_await context.Sleep(absl::Seconds(1));
  };
  EXPECT_EQ(ActThroughAKill("{s}"), "no error");
  EXPECT_EQ(ValueOf("sum"), 11u);
}

TEST_P(ReplayTest, DoesNotSleepAgainWhereItHasSlept) {
  StartAnew();
  Tell([](ActorContext& context) -> Task<void> {
    co_await context.Sleep(absl::Seconds(10));
    co_await context.Get<Neighbor>("sum").Add(1);
    co_await context.Sleep(absl::Seconds(1));
  });
  cluster_->Run(absl::Milliseconds(10'500));
  KillPuppet();
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(successes_, 1);
}

TEST_P(ReplayTest, HearsTheErrorOfAnEffectAgain) {
  StartAnew();
  int withdrawals = 0;
  strings_.other = [&withdrawals](ActorContext&) -> Task<void> {
    if (++withdrawals == 1) co_await Fail("no cash");
  };
  strings_.task = [](ActorContext& context) -> Task<void> {
    auto withdrawn = context.Get<Puppet>("cash").Other();
    const auto outcome = co_await Settled(withdrawn);
    if (outcome.ok()) co_return;
    co_await context.Get<Neighbor>("credit").Add(1);
    co_await context.Sleep(absl::Seconds(1));
  };
  EXPECT_EQ(ActThroughAKill("{s}"), "no error");
  EXPECT_EQ(withdrawals, 1);
  EXPECT_EQ(ValueOf("credit"), 1u);
}

TEST_P(ReplayTest, TheReplicasGetNoJournalOfAMethodThatOnlySleeps) {
  StartAnew();
  Tell([](ActorContext& context) -> Task<void> {
    for (int i = 0; i < 10; ++i) co_await context.Sleep(absl::Milliseconds(100));
  });
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Await(At("{s}other").Add(1));  // Makes a batch.
  EXPECT_EQ(Logged(Letter::Kind::kStep), 0u);
}

// Returns 1 if the sleep ends before a call that takes `take_lasts`, and else 2.
Task<int> RaceWithSleep(ActorContext& context) {
  auto slept = context.Sleep(absl::Milliseconds(100)).AsPromise().then([] { return 1; });
  return slept.exclusiveJoin(
      context.Get<Neighbor>("slow").Take(1).AsPromise().then([] { return 2; }));
}

TEST_P(ReplayTest, ASleepWinsItsRaceAgain) {
  strings_.task = [](ActorContext& context) -> Task<void> {
    const int winner = co_await RaceWithSleep(context);
    co_await context.Get<Neighbor>("report").Add(winner);
    co_await context.Sleep(absl::Seconds(1));
  };
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kWaitForgotten, without);
    StartAnew();
    log_.take_lasts = absl::Milliseconds(200);
    EXPECT_EQ(ActThroughAKill("racer"), without ? kPaused : "no error");
    EXPECT_EQ(ValueOf("report"), 1u);
  }
}

// Before the first other step, reads of the own shard end at once. 'r' reads, and '.' yields.
Task<void> WaitAndAdd(ActorContext& context, std::string waits, uint64_t amount) {
  for (const char wait : waits) {
    if (wait == 'r') co_await context.Get<Neighbor>("{s}active").Look("");
    if (wait == '.') co_await Task<void>(kj::READY_NOW);
  }
  co_await context.Get<Neighbor>("sum").Add(amount);
}

TEST_P(ReplayTest, ReadsThatHaveEndedAtOnceKeepTheOrderOfTasks) {
  for (const std::string second : {"", ".", "..", "r", "r.", "rr"}) {
    StartAnew();
    ValueOf("{s}active");
    strings_.task = [&second](ActorContext& context) -> Task<void> {
      auto one = WaitAndAdd(context, "r", 1), other = WaitAndAdd(context, second, 10);
      co_await one;
      co_await other;
      co_await context.Sleep(absl::Seconds(1));
    };
    EXPECT_EQ(ActThroughAKill("{s}"), "no error") << second;
    EXPECT_EQ(ValueOf("sum"), 11u) << second;
  }
}

Task<void> AwaitAndAdd(ActorContext& context, Task<uint64_t> first, uint64_t amount) {
  co_await first;
  co_await context.Get<Neighbor>("sum").Add(amount);
}

TEST_P(ReplayTest, AKnownStepDoesNotWaitBehindAnOpenRead) {
  StartAnew();
  int executions = 0;
  strings_.task = [&executions](ActorContext& context) -> Task<void> {
    const auto shared = context.Get<Neighbor>("shared");
    std::optional<Task<uint64_t>> read;
    if (++executions > 1) read.emplace(shared.Look("slowly"));
    auto one = AwaitAndAdd(context, shared.Add(1), 1);
    co_await context.Sleep(absl::Milliseconds(300));
    co_await context.Get<Neighbor>("sum").Add(10);
    co_await one;
    co_await context.Sleep(absl::Seconds(1));
  };
  EXPECT_EQ(ActThroughAKill("{s}"), "no error");
  EXPECT_EQ(ValueOf("sum"), 11u);
}

// Waits in random ways, and adds `amount` to the sum three times.
Task<void> Wander(ActorContext& context, Random random, uint64_t amount) {
  for (int added = 0; added < 3;) {
    const auto other =
        context.Get<Neighbor>(absl::StrCat(random.Below(2) ? "{s}" : "", random.Below(3)));
    const uint64_t way = random.Below(9);
    if (way == 0) co_await context.Sleep(absl::Milliseconds(random.Below(30)));
    if (way == 1) co_await context.Offload([] {}).AsPromise();
    if (way == 2) co_await other.Look("");
    if (way == 3) co_await other.Add(1);
    if (way == 4) co_await other.Add(absl::ToUnixMicros(context.Now()) % 1000);
    if (way == 5) co_await other.Add(context.Random() % 1000);
    if (way == 6) co_await other.SlowAdd();
    if (way < 7) continue;
    co_await context.Get<Neighbor>("sum").Add(amount);
    ++added;
  }
}

TEST_P(ReplayTest, RacingTasksTakeEffectOnceThroughKills) {
  Random random(GetParam());
  for (int program = 0; program < 20; ++program) {
    StartAnew();
    for (const char* key : {"{s}0", "{s}1"}) ValueOf(key);  // Calls of active actors are direct.
    Tell([seed = random.Below(1 << 30)](ActorContext& context) -> Task<void> {
      std::vector<Task<void>> tasks;
      for (const uint64_t amount : {1, 10, 100, 1000})
        tasks.push_back(Wander(context, Random(seed + amount), amount));
      for (auto& task : tasks) co_await task;
    });
    for (uint64_t kills = 1 + random.Below(2); kills > 0; --kills) {
      cluster_->Run(absl::Milliseconds(random.Below(200)));
      const int activations = strings_.activations;
      KillPuppet();
      cluster_->RunUntil([&] { return successes_ > 0 || strings_.activations > activations; });
      if (successes_ > 0) break;
    }
    ASSERT_TRUE(Succeeds()) << program;
    cluster_->Run(absl::Seconds(5));
    EXPECT_EQ(ValueOf("sum"), 3333u) << program;
    EXPECT_EQ(Logged(Letter::Kind::kStep), 0u) << program;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, ReplayTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
