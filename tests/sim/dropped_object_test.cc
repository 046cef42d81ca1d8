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

TEST_P(DroppedObjectTest, ACallAfterCancelResumeDoesNotAnswerThatOfTheNextRequest) {
  const auto call = [](ResumeContext& work) {
    return work.Get<Puppet>("witness", {1, 1}).Count().AsPromise().ignoreResult();
  };
  const auto cancel = [](ActorContext& actor, ResumeContext& work) {
    return work.InTurn([&actor] { actor.CancelResume(); });
  };
  uint64_t calls = 0;
  for (const auto& drop : std::vector<PuppetStrings::Code>{Throw, &ActorContext::Erase}) {
    strings_.resume = [=](ActorContext& actor, ResumeContext& work) {
      return cancel(actor, work).then([&work, call] { return call(work); }).then([] {
        return kj::Promise<void>(kj::NEVER_DONE);
      });
    };
    Act(&ActorContext::RequestResume);
    Act(drop);
    strings_.resume = [=](ActorContext& actor, ResumeContext& work) {
      return call(work).then([&, cancel] { return cancel(actor, work); });
    };
    Act(&ActorContext::RequestResume);
    EXPECT_EQ(cluster_->Await(At("witness").Count()), calls += 3);
  }
}

TEST_P(DroppedObjectTest, ACheckpointedMethodSavesItsStateWithCancelResume) {
  strings_.resume = [](ActorContext&, ResumeContext&) { return kj::NEVER_DONE; };
  Act(&ActorContext::RequestResume);
  strings_.method = &ActorContext::CancelResume;
  cluster_->Await(At().Step());
  cluster_->Kill(cluster_->PrimaryOf(At().id()));
  EXPECT_EQ(cluster_->Await(At().Count()), 3u);
}

TEST_P(DroppedObjectTest, ResumeOffloadsNothingForAChangeThatNoBackupHas) {
  const std::string primary = cluster_->PrimaryOf(At().id());
  int starts = 0;
  bool paid = false;
  strings_.resume = [&](ActorContext& actor, ResumeContext& work) -> kj::Promise<void> {
    if (++starts > 1) return kj::NEVER_DONE;
    for (const auto& name : cluster_->names()) {
      if (name != primary) cluster_->world().Cut(primary, name);
    }
    return work.InTurn([&] { actor.CancelResume(); }).then([&] {
      return kj::Promise<void>(actor.Offload([&paid] { paid = true; }).AsPromise());
    });
  };
  Act(&ActorContext::RequestResume);
  EXPECT_GE(starts, 1);
  EXPECT_FALSE(paid);
}

INSTANTIATE_TEST_SUITE_P(Seeds, DroppedObjectTest, ::testing::Range<uint64_t>(1, 3));

}  // namespace
}  // namespace troupe
