// Tests that a method goes the same way in a further attempt, and after it has slept
// (docs/channels.md C13, C15).
#include "journal_fixture.h"
#include "mutating.h"
#include "seeds.h"

namespace troupe {
namespace {

class ReplayTest : public JournalFixture {
 protected:
  ReplayTest() { HostPuppets(); }

  // Tells the puppet "{s}" to do `work`.
  void Tell(PuppetStrings::Work work) {
    successes_ = 0;
    strings_.task = [this, work](ActorContext& context) -> Task<void> {
      if (context.key() == "teller") co_return (void) context.Tell<Puppet>("{s}").Act();
      co_await work(context);
      ++successes_;
    };
    cluster_->Await(client_->Get<Puppet>("teller").Act());
  }
  bool Succeeds() {
    return cluster_->RunUntil([this] { return successes_ > 0; });
  }
  void KillPuppet() { cluster_->Kill(cluster_->PrimaryOf(client_->Get<Puppet>("{s}").id())); }

  int successes_ = 0;
};

Task<void> BookIfFree(ActorContext& context, std::string key) {
  const auto seat = context.Get<Neighbor>(key);
  const uint64_t taken = co_await seat.Look("");
  if (taken > 0) co_return;
  co_await seat.Add(1);
  co_await context.Get<Neighbor>("ticket").Take(1);
}

TEST_P(ReplayTest, AFurtherAttemptDoesNotReadItsOwnEffect) {
  for (const bool without : MutationOffAndOn()) {
    for (const std::string seat : {"{s}active", "{s}idle", "elsewhere"}) {
      StartAnew({.attempt_reads_anew = without});
      ValueOf("{s}active");
      log_.refusals[1] = 8;
      Tell([&seat](ActorContext& context) { return BookIfFree(context, seat); });
      cluster_->Run(absl::Milliseconds(500));
      KillPuppet();
      ASSERT_TRUE(Succeeds());
      EXPECT_EQ(ValueOf(seat), 1u);
      EXPECT_EQ(ValueOf("ticket"), without ? 0u : 1u) << seat;
    }
  }
}

TEST_P(ReplayTest, ACallThatIsLeftOutIsReported) {
  for (const bool killed : {false, true}) {
    for (const std::string second_time : {"left", "right"}) {
      StartAnew();
      log_.refusals[1] = killed ? 0 : 1;
      int executions = 0;
      Tell([&](ActorContext& context) -> Task<void> {
        const std::string key = ++executions == 1 ? "left" : second_time;
        co_await context.Get<Neighbor>(key).Add(1);
        co_await context.Sleep(absl::Seconds(1));
        co_await context.Get<Neighbor>("ticket").Take(1);
      });
      cluster_->Run(absl::Milliseconds(500));
      if (killed) KillPuppet();
      ASSERT_TRUE(Succeeds());
      EXPECT_EQ(cluster_->world().log().Contains("has left out a call"), second_time == "right");
    }
  }
}

TEST_P(ReplayTest, AMethodThatFailsByItselfReadsAnew) {
  StartAnew();
  log_.refusals[1] = 2;
  Tell([](ActorContext& context) -> Task<void> {
    const uint64_t done = co_await context.Get<Neighbor>("job").Look("");
    if (done > 0) co_return;
    co_await context.Get<Neighbor>("job").Add(1);
    co_await context.Get<Neighbor>("ticket").Take(1);
    co_await Fail(Overloaded("the job has only begun"));
  });
  ASSERT_TRUE(Succeeds());
  EXPECT_EQ(ValueOf("ticket"), 1u);
  EXPECT_FALSE(cluster_->world().log().Contains("has left out a call"));
}

TEST_P(ReplayTest, ACallThatHasFailedForGoodDoesNotRunBesideItsReplacement) {
  for (const bool hindered : {true, false}) {
    StartAnew();
    int withdrawals = 0;
    strings_.other = [&withdrawals](ActorContext&) -> Task<void> {
      if (++withdrawals == 1) co_await Fail("no cash");
    };
    log_.refusals[1] = 3;
    Tell([hindered](ActorContext& context) -> Task<void> {
      auto withdrawn = context.Get<Puppet>("cash").Other();
      const auto outcome = co_await Settled(withdrawn);
      if (outcome.ok()) co_return;
      co_await context.Get<Neighbor>("credit").Add(1);
      if (!hindered) co_await Fail(Overloaded("waits for cash"));
      co_await context.Get<Neighbor>("ticket").Take(1);
    });
    ASSERT_TRUE(Succeeds());
    EXPECT_EQ(withdrawals, hindered ? 1 : 2);
  }
}

TEST_P(ReplayTest, AllOtherReadsAreMadeAnew) {
  for (const std::string first : {"{s}active", "elsewhere"}) {
    StartAnew();
    ValueOf(first);
    for (const uint64_t refused : {1, 2}) log_.refusals[refused] = 1000;
    Tell([&first](ActorContext& context) -> Task<void> {
      const uint64_t before = co_await context.Get<Neighbor>(first).Look("");
      co_await context.Get<Neighbor>("account").Add(1);
      const uint64_t after = co_await context.Get<Neighbor>("account").Look("");
      co_await context.Get<Neighbor>("ticket").Take(before + after);
    });
    cluster_->Run(absl::Seconds(1));
    cluster_->Await(At(first).Add(1));
    cluster_->Await(At("account").Add(1));
    EXPECT_TRUE(Succeeds()) << first;
  }
}

TEST_P(ReplayTest, AFurtherAttemptDoesNotSleepBetweenTheReadsThatItKeeps) {
  StartAnew();
  log_.refusals[1] = 3;
  Tell([](ActorContext& context) -> Task<void> {
    const auto job = context.Get<Neighbor>("job");
    for (uint64_t done = 0; done == 0; done = co_await job.Look(""))
      co_await context.Sleep(absl::Seconds(1));
    co_await job.Add(1);
    co_await context.Get<Neighbor>("ticket").Take(1);
  });
  cluster_->Run(absl::Seconds(10));
  cluster_->Await(At("job").Add(1));
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(successes_, 1);
}

TEST_P(ReplayTest, TheCopiesGetNoJournalOfAMethodThatOnlySleeps) {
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
    StartAnew({.wait_forgotten = without});
    log_.take_lasts = absl::Milliseconds(200);
    EXPECT_THAT(ActThroughAKill("racer"),
                ::testing::HasSubstr(without ? "RetryMismatch" : "no error"));
    EXPECT_EQ(ValueOf("report"), 1u);
  }
}

TEST_P(ReplayTest, AMethodThatHasLostPatienceGetsItsAnswerInAFurtherAttempt) {
  StartAnew();
  log_.take_lasts = absl::Seconds(1);
  Tell([](ActorContext& context) -> Task<void> {
    const int winner = co_await RaceWithSleep(context);
    if (winner == 1) co_await Fail(Overloaded("too slow"));
  });
  ASSERT_TRUE(Succeeds());
  EXPECT_EQ(log_.taken, 1u);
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
  for (const bool killed : {false, true}) {
    for (const std::string second : {"", ".", "..", "r", "r.", "rr"}) {
      StartAnew();
      ValueOf("{s}active");
      log_.refusals[1] = killed ? 0 : 2;
      log_.take_lasts = absl::Seconds(1);
      Tell([&second](ActorContext& context) -> Task<void> {
        auto one = WaitAndAdd(context, "r", 1), other = WaitAndAdd(context, second, 10);
        co_await one;
        co_await other;
        co_await context.Get<Neighbor>("ticket").Take(1);
      });
      cluster_->Run(absl::Milliseconds(500));
      if (killed) KillPuppet();
      EXPECT_TRUE(Succeeds()) << killed << second;
      EXPECT_EQ(ValueOf("sum"), 11u) << killed << second;
    }
  }
}

Task<void> AwaitAndAdd(ActorContext& context, Task<uint64_t> first, uint64_t amount) {
  co_await first;
  co_await context.Get<Neighbor>("sum").Add(amount);
}

TEST_P(ReplayTest, AReadWhoseActorIsBusyThisTimeKeepsItsPlace) {
  StartAnew();
  for (const char* key : {"{s}busy", "{s}free"}) ValueOf(key);
  log_.refusals[1] = 6;
  Tell([](ActorContext& context) -> Task<void> {
    auto one = AwaitAndAdd(context, context.Get<Neighbor>("{s}busy").Look(""), 1),
         other = AwaitAndAdd(context, context.Get<Neighbor>("{s}free").Look(""), 10);
    co_await one;
    co_await other;
    co_await context.Get<Neighbor>("ticket").Take(1);
  });
  ASSERT_TRUE(cluster_->RunUntil([this] { return log_.refusals[1] < 6; }));
  cluster_->Await(At("{s}busy").ReportSlowly("report"));
  EXPECT_TRUE(Succeeds());
  EXPECT_EQ(ValueOf("sum"), 11u);
}

TEST_P(ReplayTest, AKnownStepDoesNotWaitBehindAnOpenRead) {
  StartAnew();
  log_.refusals[1] = 1;
  Tell([this](ActorContext& context) -> Task<void> {
    const auto shared = context.Get<Neighbor>("shared");
    std::optional<Task<uint64_t>> read;
    if (log_.refusals[1] == 0) read.emplace(shared.Look("slowly"));
    auto one = AwaitAndAdd(context, shared.Add(1), 1);
    co_await context.Sleep(absl::Milliseconds(300));
    co_await context.Get<Neighbor>("sum").Add(10);
    co_await one;
    co_await context.Get<Neighbor>("ticket").Take(1);
  });
  EXPECT_TRUE(Succeeds());
  EXPECT_EQ(ValueOf("sum"), 11u);
}

TEST_P(ReplayTest, AMethodThatMayHoldLocksDoesNotPauseLongForARead) {
  StartAnew();
  log_.refusals[1] = 3;
  Tell([](ActorContext& context) -> Task<void> {
    auto scope = context.BeginScope("Transact()");
    co_await AwaitAndAdd(context, context.Get<Neighbor>("locked").Look("slowly"), 1);
    co_await context.Get<Neighbor>("ticket").Take(1);
  });
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(successes_, 1);
}

TEST_P(ReplayTest, AScopeHearsTheErrorOfACallWithAChecksumAgain) {
  for (const bool has_checksum : {true, false}) {
    for (const int deadline_ms : {100, 5000}) {  // It times out, or is refused.
      StartAnew();
      log_.refusals[1] = 1;
      log_.take_lasts = absl::Milliseconds(500);
      std::vector<bool> taken;
      Tell([&](ActorContext& context) -> Task<void> {
        auto scope = context.BeginScope("Transact()");
        const auto deadline = absl::Milliseconds(taken.empty() ? deadline_ms : 5000);
        CallOptions options{deadline, Id128{1, 1}};
        if (has_checksum) options.checksum = 1;
        auto call = Refer<Neighbor>(kj::addRef(*scope), "slow", options).Take(1);
        const auto outcome = co_await Settled(call);
        taken.push_back(outcome.ok());
        if (taken.size() == 1) co_await Fail(Overloaded("not yet"));
      });
      ASSERT_TRUE(Succeeds());
      EXPECT_THAT(taken, ::testing::ElementsAre(false, !has_checksum)) << deadline_ms;
    }
  }
}

TEST_P(ReplayTest, AMethodThatKeepsFailingByItselfRacesAnew) {
  StartAnew();
  cluster_->Await(At("right").Add(1));
  int attempts = 0;
  Tell([&attempts](ActorContext& context) -> Task<void> {
    const bool first = ++attempts == 1;
    auto wrong = context.Get<Neighbor>("wrong").Look(first ? "" : "slowly").AsPromise();
    auto race = wrong.exclusiveJoin(context.Get<Neighbor>("right").Look(first ? "slowly" : ""));
    const uint64_t value = co_await race;
    co_await context.Get<Neighbor>("sum").Add(1);
    if (value == 0) co_await Fail(Overloaded("outdated"));
  });
  EXPECT_TRUE(Succeeds());
}

// Waits in random ways, and adds `amount` to the sum three times. Sleeps, or else fails by itself
// `own_errors` times.
Task<void> Wander(ActorContext& context, Random random, uint64_t amount, int* own_errors) {
  for (int added = 0; added < 3;) {
    const auto other =
        context.Get<Neighbor>(absl::StrCat(random.Below(2) ? "{s}" : "", random.Below(3)));
    const uint64_t way = random.Below(7);
    if (way == 0 && !own_errors) co_await context.Sleep(absl::Milliseconds(random.Below(30)));
    if (way == 1) co_await context.Offload([] {}).AsPromise();
    if (way == 2) co_await other.Look("");
    if (way == 3) co_await other.Add(1);
    if (way == 4) co_await other.Take(amount);
    if (way < 5) continue;
    co_await context.Get<Neighbor>("sum").Add(amount);
    ++added;
  }
  if (own_errors && --*own_errors >= 0) co_await Fail(Overloaded("not yet"));
}

TEST_P(ReplayTest, RacingTasksTakeEffectOnceThroughRefusalsAndKills) {
  Random random(GetParam());
  for (int program = 0; program < 20; ++program) {
    StartAnew();
    for (const char* key : {"{s}0", "{s}1"}) ValueOf(key);  // Calls of active actors are direct.
    const std::vector<uint64_t> amounts = {1, 10, 100, 1000};
    for (const uint64_t amount : amounts) log_.refusals[amount] = static_cast<int>(random.Below(3));
    int own_errors = 8;
    Tell([&, seed = random.Below(1 << 30)](ActorContext& context) -> Task<void> {
      std::vector<Task<void>> tasks;
      for (const uint64_t amount : amounts)
        tasks.push_back(
            Wander(context, Random(seed + amount), amount, program % 2 ? &own_errors : nullptr));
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
