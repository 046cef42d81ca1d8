// Tests of what an actor's object leaves behind when it is dropped at an awkward moment.
#include "cluster_fixture.h"
#include "puppet.h"

namespace troupe {
namespace {

class DroppedObjectTest : public ClusterFixture {
 protected:
  DroppedObjectTest() {
    registry_.Host<PuppetActor>([this] { return std::make_unique<PuppetActor>(strings_); });
    Start({"a", "b", "c"});
  }

  Puppet::Ref At(const char* key = "x") { return client_->Get<Puppet>(key); }
  void Act(PuppetStrings::Code code) {
    strings_.method = std::move(code);
    (void)ErrorOf(At().Act().AsPromise());
    cluster_->Run(absl::Seconds(2));
  }
  std::string KeyAwayFrom(const std::string& node) {
    std::string key = "y";
    while (cluster_->PrimaryOf(At(key.c_str()).id()) == node) key += "y";
    return key;
  }
  static void Throw(ActorContext&) { KJ_FAIL_REQUIRE("told to fail"); }

  PuppetStrings strings_;
};

TEST_P(DroppedObjectTest, AnActorMayEraseItselfInOnActivate) {
  Act(&ActorContext::Deactivate);
  strings_.on_activate = &ActorContext::Erase;
  EXPECT_EQ(cluster_->Await(At().Count()), 1u);
}

TEST_P(DroppedObjectTest, ACallRunsThoughOnActivateDeactivatesItsActor) {
  strings_.on_activate = [this](ActorContext& actor) {
    if (strings_.activations < 100) actor.Deactivate();
  };
  EXPECT_EQ(cluster_->Await(At().Count()), 1u);
  EXPECT_EQ(strings_.activations, 1);
}

TEST_P(DroppedObjectTest, TheLastTurnOfAnIdleActorGetsItsAnswersDuringAMove) {
  cluster_->Await(At().Count());
  cluster_->Run(absl::Seconds(2));
  const std::string node = cluster_->PrimaryOf(At().id());
  const std::string other = KeyAwayFrom(node);
  bool answered = false;
  strings_.on_deactivate = [&](ActorContext& actor) -> Task<void> {
    if (actor.key() != "x") co_return;
    co_await actor.Get<Puppet>(other).Read();
    answered = true;
  };
  cluster_->Leave(node);
  ASSERT_TRUE(cluster_->RunUntil([&] { return answered; }));
  EXPECT_FALSE(cluster_->world().log().Contains("the move of a shard is given up"));
}

TEST_P(DroppedObjectTest, CallsAroundItsEndKeepTheirOrderIfTheMoveIsGivenUp) {
  cluster_->Await(At("{s}x").Count());
  bool ends = false;
  strings_.task = [](ActorContext& actor) { return actor.Sleep(absl::Seconds(10)); };
  strings_.on_deactivate = [&ends](ActorContext& actor) {
    ends = true;
    return actor.Sleep(absl::Milliseconds(100));
  };
  strings_.other = [](ActorContext& actor) -> Task<void> {
    auto first = actor.Get<Puppet>("{s}x").Count();
    co_await actor.Sleep(absl::Milliseconds(200));
    const uint64_t second = co_await actor.Get<Puppet>("{s}x").Count();
    EXPECT_EQ(second, 3u);
  };
  auto busy = At("{s}busy").Act();
  cluster_->Run(absl::Milliseconds(10));
  const std::string node = cluster_->PrimaryOf(At("{s}x").id());
  cluster_->Leave(node);
  ASSERT_TRUE(cluster_->RunUntil([&] { return ends; }));
  cluster_->Await(At(KeyAwayFrom(node).c_str()).Other());
}

TEST_P(DroppedObjectTest, ARestartThatFailsIsTriedAgainWithoutACall) {
  cluster_->Await(At().Count());
  strings_.on_activate = [first = true](ActorContext& actor) mutable {
    if (std::exchange(first, false)) Throw(actor);
  };
  Act(Throw);
  EXPECT_EQ(strings_.activations, 2);
}

TEST_P(DroppedObjectTest, ARestartIsNotTriedForEverWithoutACall) {
  cluster_->Await(At().Count());
  uint32_t attempts = 0;
  strings_.on_activate = [&attempts](ActorContext& actor) {
    ++attempts;
    Throw(actor);
  };
  Act(Throw);
  cluster_->Run(Supervision().suspended_for + absl::Minutes(1));
  EXPECT_EQ(attempts, Supervision().failures_max + 1);
}

INSTANTIATE_TEST_SUITE_P(Seeds, DroppedObjectTest, ::testing::Range<uint64_t>(1, 3));

}  // namespace
}  // namespace troupe
