// Tests of what an actor's object leaves behind when it is dropped at an awkward moment.
#include "cluster_fixture.h"
#include "puppet.h"

namespace troupe {
namespace {

class DroppedObjectTest : public ClusterFixture {
 protected:
  DroppedObjectTest() {
    registry_.Host<PuppetActor>([this] { return kj::heap<PuppetActor>(strings_); });
    Start({"a", "b", "c"});
  }

  Puppet::Ref At(const char* key = "x") { return client_->Get<Puppet>(key); }
  void Act(PuppetStrings::Code code) {
    strings_.method = std::move(code);
    (void)ErrorOf(At().Act().AsPromise());
    cluster_->Run(absl::Seconds(2));
  }
  static void Throw(ActorContext&) { KJ_FAIL_REQUIRE("told to fail"); }

  PuppetStrings strings_;
};

TEST_P(DroppedObjectTest, AnActorMayEraseItselfInOnActivate) {
  Act(&ActorContext::Deactivate);
  strings_.on_activate = &ActorContext::Erase;
  EXPECT_EQ(cluster_->Await(At().Count()), 1u);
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
