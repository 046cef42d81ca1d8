// Tests of actors that are activated, deactivated (when idle or on request) and erased.
#include "clerk_fixture.h"
#include "mutating.h"
#include "puppet.h"
#include "seeds.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/module_context.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

class LifeTest : public ClerkFixture {
 protected:
  // Calls actors and kills nodes, while idle actors are deactivated and activated again all the
  // time. Returns the number of wrong answers and of wrong values at the end.
  uint64_t WrongWhileObjectsComeAndGo() {
    HostClerks({.idle_timeout = absl::Milliseconds(50)});
    Start({"a", "b", "c"});
    for (int i = 0; i < 20; ++i) {
      ++running_;
      Next("k" + std::to_string(i));
    }
    for (const auto* name : {"a", "b", "c"}) {
      cluster_->Run(absl::Seconds(2));
      cluster_->Kill(name);
      cluster_->Run(absl::Seconds(2));
      cluster_->Restart(name);
      EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    }
    stop_ = true;
    EXPECT_TRUE(cluster_->RunUntil([&] { return running_ == 0; }));
    for (const auto& [key, count] : answered_) wrong_ += Look(key).value != count;
    return wrong_;
  }

 private:
  void Next(const std::string& key) {
    if (stop_) {
      --running_;
      return;
    }
    if (cluster_->world().random().Below(4) == 0) {
      tasks_.add(At(key).Deactivate(1).AsPromise().then([this, key] { ++answered_[key]; },
                                                        [this](kj::Exception&&) { ++wrong_; }));
    }
    // This call may wait in the mailbox behind Deactivate().
    tasks_.add(At(key).Add(1).AsPromise().then(
        [this, key](uint64_t value) {
          wrong_ += value != ++answered_[key];
          Again(key);
        },
        [this, key](kj::Exception&&) {
          ++wrong_;
          Again(key);
        }));
  }
  void Again(const std::string& key) {
    auto& timer = cluster_->world().machine("client").control().timer();
    const auto pause = static_cast<int64_t>(cluster_->world().random().Below(200));
    tasks_.add(timer.afterDelay(pause * kj::MILLISECONDS).then([this, key] { Next(key); }));
  }

  std::map<std::string, uint64_t> answered_;
  size_t running_ = 0;
  bool stop_ = false;
  uint64_t wrong_ = 0;
};

TEST_P(LifeTest, ANewObjectIsActivatedOnceBeforeItsFirstTurn) {
  HostClerks();
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x"), 1u);
  EXPECT_EQ(Add("x"), 2u);
  EXPECT_EQ(office_.activated["x"], 1u);
  EXPECT_EQ(office_.deactivated["x"], 0u);
}

TEST_P(LifeTest, ActivationsThatNeedEachOtherAreACycleAndFailAtOnce) {
  office_.activates_with = {{"x", "y"}, {"y", "x"}, {"z", "w"}};
  HostClerks();
  Start({"a", "b", "c"});
  EXPECT_THAT(ErrorOf(At("x").Add(0).AsPromise().ignoreResult(), absl::Seconds(2)),
              ::testing::HasSubstr("call cycle"));
  EXPECT_EQ(Add("z"), 1u);
}

TEST_P(LifeTest, LookingAtAnActorThatNeverWasLeavesNothing) {
  HostClerks();
  Start({"a", "b", "c"});
  EXPECT_EQ(Look("x").value, 0u);
  EXPECT_EQ(office_.activated["x"], 1u);
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(StatusOf(cluster_->PrimaryOf(ClerkId("x"))).stored, 0u);
}

TEST_P(LifeTest, AnIdleActorGoesAndItsStateStays) {
  HostClerks({.idle_timeout = absl::Seconds(10)});
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x", 5), 5u);
  const uint64_t object = Look("x").object;
  cluster_->Run(absl::Seconds(8));
  EXPECT_EQ(Look("x").object, object);  // This call restarts the idle time.
  cluster_->Run(absl::Seconds(8));
  EXPECT_EQ(Activations(), 1u);
  cluster_->Run(absl::Seconds(4));
  EXPECT_EQ(Activations(), 0u);
  EXPECT_EQ(office_.deactivated["x"], 1u);
  EXPECT_EQ(Add("x"), 6u);
  EXPECT_EQ(office_.activated["x"], 2u);
}

TEST_P(LifeTest, OneThatIsNeverIdleStays) {
  HostClerks({.idle_timeout = absl::ZeroDuration()});
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x"), 1u);
  cluster_->Run(absl::Minutes(11));
  EXPECT_EQ(Activations(), 1u);
}

TEST_P(LifeTest, ATimerKeepsItActiveOnlyIfItSaysSo) {
  HostClerks({.idle_timeout = absl::Seconds(10)});
  Start({"a", "b", "c"});
  Tick("x", absl::Seconds(1), true);
  Tick("y", absl::Seconds(1), false);
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(office_.deactivated["x"], 0u);
  EXPECT_EQ(office_.deactivated["y"], 1u);
  EXPECT_GE(Look("x").ticked, 29u);
}

TEST_P(LifeTest, ATimerWhoseTurnsTakeTimeDoesNotKeepItActive) {
  HostClerks({.idle_timeout = absl::Seconds(61)});
  Start({"a", "b", "c"});
  Tick("x", absl::Seconds(10), false, 200);  // The timer's function makes 200 calls.
  cluster_->Run(absl::Seconds(65));
  EXPECT_EQ(office_.deactivated["x"], 1u);
}

TEST_P(LifeTest, WhoDeactivatesItselfIsMetAgainAndLosesNoCall) {
  HostClerks();
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x", 7), 7u);
  auto left = At("x").Deactivate(1);
  auto added = At("x").Add(2);  // Waits in the mailbox while the actor is deactivated.
  Finish(kj::mv(left));
  EXPECT_EQ(cluster_->Await(kj::mv(added)), 10u);
  EXPECT_EQ(office_.activated["x"], 2u);
  EXPECT_EQ(office_.deactivated["x"], 1u);
}

TEST_P(LifeTest, WhatOnDeactivateChangesIsKept) {
  office_.adds_at_end = true;
  HostClerks({.idle_timeout = absl::Seconds(10)});
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x"), 1u);
  cluster_->Run(absl::Seconds(12));
  EXPECT_EQ(Activations(), 0u);
  cluster_->Kill(cluster_->PrimaryOf(ClerkId("x")));
  EXPECT_EQ(Look("x").value, 101u);
}

TEST_P(LifeTest, OnDeactivateThatNeverEndsIsCutShortAndChangesNothing) {
  office_.adds_at_end = true;
  office_.never_deactivates.insert("x");
  HostClerks({.idle_timeout = absl::Seconds(10)});
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x"), 1u);
  cluster_->Run(absl::Seconds(11));
  EXPECT_EQ(cluster_->Await(At("x").Add(1), absl::Seconds(5)), 2u);
  EXPECT_EQ(office_.activated["x"], 2u);
}

TEST_P(LifeTest, OnDeactivateIsCutShortIfItNeverEnds) {
  office_.never_deactivates.insert("x");
  office_.activates_with = {{"z", "x"}};
  HostClerks({.idle_timeout = absl::Milliseconds(500)});
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("z"), 1u);
  cluster_->Run(absl::Seconds(7));
  EXPECT_EQ(office_.deactivated["x"], 1u);
  EXPECT_EQ(Add("x"), 1u);
  cluster_->Kill(cluster_->PrimaryOf(ClerkId("x")));
  EXPECT_EQ(Add("x"), 2u);
}

// An object that replaces a failed one is deactivated before its busy worker has given it any turn
// after OnActivate().
TEST_P(LifeTest, NoCallRunsAfterOnDeactivateOfARestartedActor) {
  std::vector<std::string> events;
  PuppetStrings strings;
  strings.on_activate = [&](ActorContext& context) {
    if (context.key() != "x") return;
    events.push_back("activate");
    if (events.size() != 3) return;
    context.Deactivate();
    Spend(ModuleContext::Of(context).node().host.clock(), Work::kTurn);  // Uses up the time slice.
  };
  strings.method = [&](ActorContext&) {
    events.push_back("act");
    if (events.size() == 2) throw std::runtime_error("the first call fails");
  };
  strings.on_deactivate = [&](ActorContext& context) -> Task<void> {
    if (context.key() != "x") co_return;
    events.push_back("deactivate");
    co_await context.Sleep(absl::Seconds(3));
  };
  strings.other = [&](ActorContext& context) -> Task<void> {  // Keeps the worker busy.
    if (events.size() < 4) context.Tell<Puppet>(std::string(context.key())).Other();
    co_return;
  };
  registry_.Host<PuppetActor>([&strings] { return std::make_unique<PuppetActor>(strings); });
  auto options = Options();
  options.workers = 1;
  options.world.work = SimWork::Typical();
  options.world.work.turn = absl::Milliseconds(10);
  Start({"a"}, options);
  for (int i = 0; i < 50; ++i) cluster_->Await(client_->Get<Puppet>(std::to_string(i)).Count());
  std::vector<Task<void>> load;
  for (int i = 0; i < 50; ++i) load.push_back(client_->Get<Puppet>(std::to_string(i)).Other());
  for (auto& call : load) cluster_->Await(kj::mv(call));

  EXPECT_THAT(ErrorOf(client_->Get<Puppet>("x").Act()), ::testing::HasSubstr("first call fails"));
  ASSERT_TRUE(cluster_->RunUntil([&] { return events.size() == 4; }));
  cluster_->Await(client_->Get<Puppet>("x").Act());
  EXPECT_THAT(events, ::testing::ElementsAre("activate", "act", "activate", "deactivate",
                                             "activate", "act"));
  cluster_.reset();  // It uses `strings`.
}

TEST_P(LifeTest, AMoveDeactivatesInOrder) {
  office_.adds_at_end = true;
  HostClerks();
  Start({"a", "b", "c"});
  for (int i = 0; i < 20; ++i) EXPECT_EQ(Add("k" + std::to_string(i)), 1u);
  cluster_->Leave("b");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->leaving("b"); }));
  for (int i = 0; i < 20; ++i) {
    const std::string key = "k" + std::to_string(i);
    EXPECT_EQ(Look(key).value, 1u + 100 * office_.deactivated[key]) << key;
  }
}

TEST_P(LifeTest, KillsWhileObjectsComeAndGoLoseAndDoubleNothing) {
  EXPECT_EQ(WrongWhileObjectsComeAndGo(), 0u);
  EXPECT_GT(office_.objects, 100u);
}

TEST_P(LifeTest, AnObjectThatGoesBeforeItsChangesAreSafeIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kPassivatedEarly);
  EXPECT_GT(WrongWhileObjectsComeAndGo(), 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, LifeTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
