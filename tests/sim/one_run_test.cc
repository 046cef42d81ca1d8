// Tests that troupe never ends a run that has had an effect, and never begins it again
// (docs/channels.md R1 to R4, R7 and R8).
#include <set>

#include "journal_fixture.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class OneRunTest : public JournalFixture {
 protected:
  OneRunTest() { HostPuppets({.turn_limit = absl::Seconds(20)}); }

  absl::Time Now() { return cluster_->world().Now(); }
  Puppet::Ref PuppetAt(const std::string& key) { return client_->Get<Puppet>(key); }
  // Keeps the neighbor `key` from running other calls.
  kj::Promise<void> Occupy(const std::string& key, absl::Duration time) {
    log_.take_lasts = time;
    auto busy = Begin(At(key).WithDeadline(kDeadlineMax).Take(1));
    cluster_->Run(absl::Milliseconds(50));
    return busy;
  }
};

Task<void> AddToBoth(ActorContext& context) {
  co_await context.Get<Neighbor>("from").Add(1);
  co_await context.Get<Neighbor>("to").Add(1);
}

// ---- Effects wait

TEST_P(OneRunTest, ALaterEffectWaitsWhileItsCalleeIsSuspended) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kRefusalReachesMethod, without);
    StartAnew();
    strings_.on_activate = [&, until = Now() + absl::Seconds(100)](ActorContext& context) {
      if (context.key() == "broken" && Now() < until) Throw(Overloaded("not yet"));
    };
    Tell([](ActorContext& context) -> Task<void> {
      co_await context.Get<Neighbor>("from").Add(1);
      co_await context.Get<Puppet>("broken").Count();
    });
    cluster_->Run(absl::Seconds(100) + Supervision().suspended_for);
    cluster_->Run(absl::Seconds(10));
    EXPECT_EQ(successes_, without ? 0 : 1);
    EXPECT_EQ(ValueOf("from"), 1u);
  }
}

TEST_P(OneRunTest, ALaterEffectOutlastsTheCallersDeadlineAndTheTurnLimit) {
  strings_.task = AddToBoth;
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kDeadlineAfterEffect, without);
    StartAnew();
    auto busy = Occupy("to", absl::Seconds(25));
    auto busier = Begin(At("to").WithDeadline(kDeadlineMax).Take(2));
    EXPECT_NE(ErrorOf(PuppetAt("{s}").WithDeadline(absl::Milliseconds(500)).Act()), "no error");
    cluster_->Run(absl::Seconds(60));
    EXPECT_EQ(log_.added["from"], 1u);
    EXPECT_EQ(log_.added["to"], without ? 0u : 1u);
    EXPECT_EQ(cluster_->Await(PuppetAt("{s}").Count()), without ? 1u : 2u);
  }
}

TEST_P(OneRunTest, AFirstEffectThatCannotBeginInTimeRefusesItsRunWithoutATrace) {
  StartAnew();
  bool has_heard = false;
  strings_.task = [&has_heard](ActorContext& context) -> Task<void> {
    auto adding = AddToBoth(context);
    co_await Settled(adding);
    has_heard = true;
  };
  auto busy = Occupy("from", absl::Seconds(3));
  EXPECT_NE(ErrorOf(PuppetAt("{s}").WithDeadline(absl::Milliseconds(500)).Act()), "no error");
  cluster_->Run(absl::Seconds(5));
  EXPECT_FALSE(has_heard);
  EXPECT_TRUE(log_.added.empty());
  EXPECT_EQ(cluster_->Await(PuppetAt("{s}").Count()), 1u);
}

TEST_P(OneRunTest, AFirstEffectThatHasBegunIsAwaitedBeyondTheDeadline) {
  StartAnew();
  log_.take_lasts = absl::Seconds(2);
  strings_.task = [](ActorContext& context) { return context.Get<Neighbor>("slow").Take(1); };
  EXPECT_NE(ErrorOf(PuppetAt("{s}").WithDeadline(absl::Milliseconds(500)).Act()), "no error");
  EXPECT_EQ(cluster_->Await(PuppetAt("{s}").Count()), 2u);
  EXPECT_EQ(log_.taken, 1u);
}

TEST_P(OneRunTest, EffectsThatLeaveTogetherAllHappenThoughTheFirstIsLate) {
  StartAnew();
  strings_.task = [](ActorContext& context) -> Task<void> {
    auto first = context.Get<Neighbor>("from").Add(1), second = context.Get<Neighbor>("to").Add(1);
    auto third = context.Get<Neighbor>("from").Add(10);
    EXPECT_EQ(co_await first, 2u);
    co_await second;
    EXPECT_EQ(co_await third, 12u);
  };
  auto busy = Occupy("from", absl::Seconds(3));
  ErrorOf(PuppetAt("{s}").WithDeadline(absl::Milliseconds(500)).Act());
  EXPECT_EQ(cluster_->Await(PuppetAt("{s}").Count()), 2u);
  EXPECT_EQ(log_.added["from"] + log_.added["to"], 12u);
}

TEST_P(OneRunTest, AFrozenCalleeNeverRunsACallThatItsCallerHasGivenUp) {
  Random random(GetParam());
  for (int round = 0; round < 5; ++round) {
    StartAnew();
    const std::string callee = FarFrom("caller");
    const auto caller = At("caller").WithDeadline(absl::Milliseconds(500));
    auto adding = Begin(caller.AddMany(callee, 1));
    cluster_->Run(absl::Microseconds(random.Below(4000)));
    const std::string node = NodeOf(callee);
    cluster_->Pause(node);
    cluster_->Run(absl::Milliseconds(random.Below(3000)));
    cluster_->Resume(node);
    cluster_->Run(absl::Seconds(10));
    EXPECT_EQ(ValueOf("caller"), ValueOf(callee));
  }
}

TEST_P(OneRunTest, AMethodThatSetsADeadlineHearsThatItsCallHasNotRun) {
  StartAnew();
  auto busy = Occupy("to", absl::Seconds(3));
  std::string error;
  Tell([&error](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("from").Add(1);
    auto adding = context.Get<Neighbor>("to").WithDeadline(absl::Seconds(1)).Add(1);
    auto added = co_await Settled(adding);
    if (!added.ok()) error = Words(added.error());
  });
  ASSERT_TRUE(Succeeds());
  EXPECT_THAT(error, HasSubstr("deadline"));
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(log_.added["to"], 0u);
}

TEST_P(OneRunTest, AReadAfterAnEffectWaitsForABusyActor) {
  StartAnew();
  strings_.task = [](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("from").Add(1);
    const uint64_t value = co_await context.Get<Neighbor>("busy").Look("");
    co_await context.Get<Neighbor>("to").Add(value);
  };
  log_.take_adds_to = "elsewhere";  // With an effect, it may run for longer than the turn limit.
  auto busy = Occupy("busy", absl::Seconds(100));
  ErrorOf(PuppetAt("{s}").WithDeadline(absl::Seconds(1)).Act());
  cluster_->Run(absl::Seconds(105));
  EXPECT_EQ(log_.added["to"], 1u);
}

TEST_P(OneRunTest, ATurnEndsOnlyWhenTheEffectsThatItHasNotAwaitedAreAnswered) {
  StartAnew();
  log_.take_lasts = absl::Seconds(2);
  strings_.method = [](ActorContext& context) { (void)context.Get<Neighbor>("slow").Take(1); };
  cluster_->Await(PuppetAt("{s}").Act());
  EXPECT_EQ(log_.taken, 1u);
}

TEST_P(OneRunTest, AnEffectWaitsForANodeThatHostsItsType) {
  registry_ = Registry();
  registry_.Host<NeighborActor>([this] { return std::make_unique<NeighborActor>(log_); },
                                {.role = "neighbors"});
  HostPuppets();
  auto options = Options();
  options.roles = {
      {"a", {"default"}}, {"b", {"default"}}, {"c", {"default"}}, {"d", {"neighbors"}}};
  Start({"a", "b", "c"}, options);
  Tell([](ActorContext& context) -> Task<void> {
    co_await context.Get<Puppet>("first").Count();
    co_await context.Get<Neighbor>("to").Add(1);
  });
  cluster_->Run(absl::Seconds(100));
  EXPECT_EQ(successes_, 0);
  cluster_->Add("d");
  EXPECT_TRUE(Succeeds());
  EXPECT_EQ(cluster_->Await(PuppetAt("first").Count()), 2u);
}

TEST_P(OneRunTest, ADrainDoesNotWaitForALongRunAndDoesNotEndIt) {
  StartAnew();
  Tell([](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("from").Add(1);
    co_await context.Sleep(absl::Seconds(60));
    co_await context.Get<Neighbor>("to").Add(1);
  });
  cluster_->Run(absl::Seconds(1));
  const std::string node = cluster_->PrimaryOf(PuppetAt("{s}").id());
  cluster_->Leave(node);
  EXPECT_TRUE(cluster_->RunUntil([&] { return cluster_->PrimaryOf(PuppetAt("{s}").id()) != node; },
                                 absl::Seconds(10)));
  cluster_->Run(absl::Seconds(70));
  EXPECT_EQ(successes_, 1);
  EXPECT_EQ(ValueOf("from") + ValueOf("to"), 2u);
}

// ---- Load

TEST_P(OneRunTest, TooManyWaitingRunsRefuseNewOnesButNoneThatHasAnEffect) {
  strings_.task = [](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("from").Add(1);
    co_await context.Sleep(absl::Seconds(5));
    co_await context.Get<Neighbor>("to").Add(1);
  };
  for (const bool without : MutationOffAndOn()) {
    cluster_ = nullptr;
    log_ = {};
    const Mutating mutating(kLoadRefusesEffects, without);
    Start({"a"});
    cluster_->world().SetMemory("a", 16 << 20, [] { return 0; });
    cluster_->Run(absl::Seconds(2));
    std::vector<kj::Promise<void>> acts;
    for (int i = 0; i < 1000; ++i) {
      acts.push_back(Begin(PuppetAt(std::to_string(i)).Act()));
      cluster_->Run(absl::Milliseconds(2));
    }
    std::multiset<std::string> ends;
    for (auto& act : acts) ends.insert(ErrorOf(kj::mv(act)));
    EXPECT_THAT(ends, ::testing::Contains(HasSubstr("wait for other actors or services")));
    EXPECT_EQ(log_.added["to"], ends.count("no error"));
    EXPECT_EQ(log_.added["from"] == log_.added["to"], !without);
  }
}

TEST_P(OneRunTest, AfterAnEffectTellSucceedsAndTheMethodsNextCallIsRefusedInstead) {
  strings_.task = [](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("from").Add(1);
    context.Tell<Neighbor>("sink").Add(1);
  };
  StartAnew();
  log_.take_lasts = absl::Seconds(1);
  cluster_->Await(At("flooder").TellMany("sink", 50'000));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(ErrorOf(PuppetAt("{s}").Act()), "no error");
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(ErrorOf(PuppetAt("{s}").Act()), HasSubstr("too many one-way calls wait"));
  EXPECT_EQ(log_.added["from"], 1u);
}

// ---- Errors after an effect are final

TEST_P(OneRunTest, AOneWayCallIsRetriedOnlyWhileItHasHadNoEffect) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kRetriedAfterEffect, without);
    StartAnew();
    int executions = 0;
    Tell([&executions](ActorContext& context) -> Task<void> {
      if (++executions > 2) co_await context.Get<Neighbor>("from").Add(1);
      if (executions < 5) co_await Fail(Overloaded("not yet"));
    });
    cluster_->Run(absl::Seconds(20));
    EXPECT_EQ(log_.added["from"], without ? 3u : 1u);
    EXPECT_EQ(Logged(Letter::Kind::kDead), without ? 0u : 1u);
    EXPECT_EQ(Logged(Letter::Kind::kStep), 0u);
  }
}

TEST_P(OneRunTest, AClientIsNotInvitedToRetryAMethodThatHasHadAnEffect) {
  StartAnew();
  strings_.task = [](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("from").Add(1);
    co_await Fail(Overloaded("not yet"));
  };
  const auto puppet = client_->Get<Puppet>("{s}");
  for (int i = 0; i < 2; ++i) {
    cluster_->Await(
        puppet.WithIdempotencyKey("k")->Act().AsPromise().catch_([](kj::Exception&& error) {
          EXPECT_EQ(error.getType(), kj::Exception::Type::FAILED);
          EXPECT_EQ(ErrorCodeOf(error), ErrorCode::kFailedAfterEffect);
          EXPECT_THAT(Words(error), AllOf(HasSubstr("which stays"), HasSubstr("not yet")));
        }));
  }
  EXPECT_EQ(log_.added["from"], 1u);
}

TEST_P(OneRunTest, CodeThatIsNotReplayedMayReadAndTellButHasNoEffects) {
  StartAnew();
  for (const std::string callee : {"{s}active", "elsewhere"}) {
    ValueOf(callee);
    strings_.read = [&callee](ActorContext& context) -> Task<void> {
      co_await context.Get<Neighbor>(callee).Look("");
      co_await context.Get<Neighbor>(callee).Add(1);
    };
    EXPECT_THAT(ErrorOf(PuppetAt("{s}").Read()), HasSubstr("Tell()"));

    std::string error;
    ActorTimer timer;
    strings_.method = [&](ActorContext& context) {
      timer = context.StartTimer({.after = absl::Milliseconds(1)}, [&]() -> Task<void> {
        auto adding = strings_.read(context);
        auto added = co_await Settled(adding);
        if (!added.ok()) error = Words(added.error());
        context.Tell<Neighbor>(callee).Add(10);
      });
    };
    cluster_->Await(PuppetAt("{s}").Act());
    cluster_->Run(absl::Seconds(1));
    EXPECT_THAT(error, HasSubstr("Tell()"));
    EXPECT_EQ(ValueOf(callee), 10u);
  }
}

// ---- Dead letters

TEST_P(OneRunTest, AOneWayCallThatThrowsIsKeptThroughFailoversWhileLaterOnesGoOn) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kDeadLetterDropped, without);
    StartAnew();
    int executions = 0;
    const auto work = [&executions](ActorContext&) -> Task<void> {
      if (++executions == 1) co_await Fail("a bad build");
    };
    Tell(work);
    Tell(work);
    ASSERT_TRUE(Succeeds());
    EXPECT_EQ(HasLogged("a dead letter is kept"), !without);
    cluster_->Run(absl::Seconds(1));
    KillPuppet();
    cluster_->Run(absl::Seconds(10));
    EXPECT_EQ(Logged(Letter::Kind::kDead), without ? 0u : 1u);
    EXPECT_EQ(executions, 2);
  }
}

TEST_P(OneRunTest, AnErrorAfterAnEffectIsKeptUnlessTheClientHearsIt) {
  StartAnew();
  strings_.task = [](ActorContext& context) -> Task<void> {
    co_await context.Get<Neighbor>("card").Add(1);
    co_await context.Sleep(absl::Seconds(1));
    co_await Fail("sold out");
  };
  for (const size_t has_left : {0, 1}) {
    ErrorOf(PuppetAt("{s}").WithDeadline(absl::Milliseconds(has_left ? 500 : 5000)).Act());
    cluster_->Run(absl::Seconds(1));
    EXPECT_EQ(Logged(Letter::Kind::kDead), has_left);
  }
  EXPECT_TRUE(HasLogged("a method has thrown after an effect"));
}

TEST_P(OneRunTest, ADeadLetterOutlivesItsActorsOwnErasure) {
  StartAnew();
  Tell([](ActorContext&) -> Task<void> { co_await Fail("a bad build"); });
  ASSERT_TRUE(cluster_->RunUntil([this] { return Logged(Letter::Kind::kDead) == 1; }));
  strings_.other = [](ActorContext& context) -> Task<void> { co_return context.Erase(); };
  cluster_->Await(PuppetAt("{s}").Other());
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Logged(Letter::Kind::kDead), 1u);
}

// ---- Cycles

class CycleTest : public OneRunTest {
 protected:
  // Each of `size` puppets calls the next while all are in a turn. The first `with_effects` of them
  // have an effect before. Returns how the calls have ended.
  std::multiset<std::string> Ring(int size, int with_effects, const std::string& shard = "") {
    StartAnew();
    strings_.task = [=](ActorContext& context) -> Task<void> {
      const int own = std::stoi(std::string(context.key().substr(shard.size())));
      if (own < with_effects) co_await context.Get<Neighbor>("from").Add(1);
      co_await context.Sleep(absl::Milliseconds(100));
      co_await context.Get<Puppet>(absl::StrCat(shard, (own + 1) % size)).Count();
    };
    const absl::Time began = Now();
    std::vector<kj::Promise<void>> acts;
    for (int i = 0; i < size; ++i) acts.push_back(Begin(PuppetAt(absl::StrCat(shard, i)).Act()));
    std::multiset<std::string> ends;
    for (auto& act : acts) ends.insert(ErrorOf(kj::mv(act)));
    EXPECT_LT(Now() - began, absl::Seconds(2));
    EXPECT_EQ(log_.added["from"], static_cast<uint64_t>(with_effects));
    return ends;
  }
};

TEST_P(CycleTest, ARunWithoutEffectsGivesWayAndBeginsAgain) {
  for (const std::string shard : {"", "{s}"}) {
    for (const int size : {2, 3, 8}) {
      for (const int with_effects : {0, size - 1})
        EXPECT_EQ(Ring(size, with_effects, shard).count("no error"), static_cast<size_t>(size));
    }
  }
}

TEST_P(CycleTest, IfAllHaveEffectsOneOfThemGetsAnErrorThatNamesTheCycle) {
  for (const int size : {2, 5}) {
    const auto ends = Ring(size, size);
    EXPECT_EQ(ends.count("no error"), size - 1u);
    EXPECT_THAT(ends, ::testing::Contains(AllOf(HasSubstr("call cycle: "), HasSubstr("Puppet/0"),
                                                HasSubstr("Puppet/1"))));
  }
}

TEST_P(CycleTest, IsFoundThroughReads) {
  StartAnew();
  strings_.task = [](ActorContext& context) -> Task<void> {
    co_await context.Sleep(absl::Milliseconds(100));
    co_await context.Get<Puppet>(context.key() == "a" ? "b" : "a").Read();
  };
  const absl::Time began = Now();
  auto first = Begin(PuppetAt("a").Act()), second = Begin(PuppetAt("b").Act());
  EXPECT_EQ(ErrorOf(kj::mv(first)), "no error");
  EXPECT_EQ(ErrorOf(kj::mv(second)), "no error");
  EXPECT_LT(Now() - began, absl::Seconds(2));
}

TEST_P(CycleTest, IsFoundAfterAFailoverOfOneOfItsActors) {
  StartAnew();
  strings_.task = [](ActorContext& context) -> Task<void> {
    co_await context.Sleep(absl::Milliseconds(100));
    co_await context.Get<Puppet>(context.key() == "a" ? "b" : "a").Count();
  };
  auto first = Begin(PuppetAt("a").Act()), second = Begin(PuppetAt("b").Act());
  cluster_->Run(absl::Milliseconds(150));
  cluster_->Kill(cluster_->PrimaryOf(PuppetAt("a").id()));
  EXPECT_EQ(ErrorOf(kj::mv(first)), "no error");
  EXPECT_EQ(ErrorOf(kj::mv(second)), "no error");
  for (const char* key : {"a", "b"}) EXPECT_EQ(cluster_->Await(PuppetAt(key).Count()), 3u);
}

TEST_P(CycleTest, ALongChainOfWaitsIsNoCycle) {
  StartAnew();
  strings_.task = [](ActorContext& context) -> Task<void> {
    const int own = std::stoi(std::string(context.key()));
    co_await context.Get<Neighbor>("from").Add(1);
    co_await context.Sleep(absl::Milliseconds(own == 5 ? 15'000 : 100));
    if (own < 5) co_await context.Get<Puppet>(std::to_string(own + 1)).Count();
  };
  std::vector<kj::Promise<void>> acts;
  for (int i = 0; i <= 5; ++i) acts.push_back(Begin(PuppetAt(std::to_string(i)).Act()));
  for (auto& act : acts) EXPECT_EQ(ErrorOf(kj::mv(act)), "no error");
}

INSTANTIATE_TEST_SUITE_P(Seeds, OneRunTest, ::testing::ValuesIn(SeedsOr(1, 3)));
INSTANTIATE_TEST_SUITE_P(Seeds, CycleTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
