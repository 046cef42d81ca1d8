// Tests that the Resume() of a dropped object has no more effects, although its code can still run
// for a moment, with a state that was undone (docs/channels.md C11).
#include "cluster_fixture.h"
#include "door.capnp.h"

namespace troupe {
namespace {

using FirstResume = std::function<kj::Promise<void>(ResumeContext&)>;

kj::Promise<void> FailInTurn(ResumeContext& work) {
  return work.InTurn([] { KJ_FAIL_REQUIRE("told to fail"); });
}

kj::Promise<void> AddAtWitness(ResumeContext& work, uint64_t by) {
  auto request = work.Get<Doorkeeper>("witness", {1, by}).addRequest();
  request.setBy(by);
  return request.send().ignoreResult();
}

// addLater() requests Resume(). From its second start on, that adds 1 at the actor "witness".
class StubbornActor final : public Actor<Doorkeeper, DoorkeeperState> {
 public:
  explicit StubbornActor(FirstResume& first) : first_(first) {}

 private:
  kj::Promise<void> add(AddContext call) override {
    call.getResults().setValue(value_ += call.getParams().getBy());
    return kj::READY_NOW;
  }
  kj::Promise<void> addLater(AddLaterContext) override {
    context().RequestResume();
    return kj::READY_NOW;
  }
  Task<void> Resume(ResumeContext& work) override {
    if (const FirstResume first = std::exchange(first_, nullptr)) return first(work);
    return AddAtWitness(work, 1).then(
        [this, &work] { return work.InTurn([this] { context().CancelResume(); }); });
  }
  void Save(DoorkeeperState::Builder out) const override { out.setValue(value_); }
  void Load(DoorkeeperState::Reader in) override { value_ = in.getValue(); }

  FirstResume& first_;
  uint64_t value_ = 0;
};

class DroppedResumeTest : public ClusterFixture {
 protected:
  void Begin(FirstResume first) {
    first_ = std::move(first);
    registry_.Host<StubbornActor>([this] { return kj::heap<StubbornActor>(first_); });
    Start({"a", "b", "c"});
    cluster_->Await(client_->Get<Doorkeeper>("x").addLaterRequest().send().ignoreResult());
  }
  uint64_t Witnessed() {
    cluster_->Run(absl::Seconds(2));
    return cluster_->Await(client_->Get<Doorkeeper>("witness").addRequest().send().then(
        [](auto&& reply) { return reply.getValue(); }));
  }
  // The first Resume() adds 1, lets a turn fail, and then runs `last_words`.
  uint64_t WitnessedAfter(std::function<void(ResumeContext&)> last_words) {
    Begin([&](ResumeContext& work) {
      return AddAtWitness(work, 1).then([&last_words, &work] {
        auto failed = FailInTurn(work);
        last_words(work);
        return failed;
      });
    });
    return Witnessed();
  }

  FirstResume first_;
};

TEST_P(DroppedResumeTest, ForgetsNoCall) {
  EXPECT_EQ(WitnessedAfter([](ResumeContext& work) { work.Forget({1, 1}, {1, 1}); }), 1u);
}

TEST_P(DroppedResumeTest, MakesNoCall) {
  EXPECT_EQ(WitnessedAfter([](ResumeContext& work) { auto sent = AddAtWitness(work, 10); }), 1u);
}

TEST_P(DroppedResumeTest, RunsNoTurn) {
  bool ran = false;
  WitnessedAfter([&](ResumeContext& work) { auto turn = work.InTurn([&] { ran = true; }); });
  EXPECT_FALSE(ran);
}

TEST_P(DroppedResumeTest, EndsEvenIfItsFirstStatementDropsIt) {
  Begin([](ResumeContext& work) {
    return FailInTurn(work).catch_([&work](kj::Exception&&) { return AddAtWitness(work, 10); });
  });
  EXPECT_EQ(Witnessed(), 1u);
}

TEST_P(DroppedResumeTest, StartsAgainAfterASuspension) {
  Begin([](ResumeContext&) { return kj::NEVER_DONE; });
  const ActorId actor{capnp::typeId<Doorkeeper>(), "x"};
  Bug crash;
  crash.node = "gone";
  crash.boot = 99;
  crash.cause = "SIGSEGV";
  crash.type = actor.type;
  crash.key = actor.key;
  crash.place = "a timer";
  const Fence report{crash.node, crash.boot, 0, Fence::Grounds::kEvidence, crash};
  cluster_->Await(cluster_->node("a").membership().Submit(report));
  EXPECT_EQ(Witnessed(), 0u);
  cluster_->Await(client_->Unsuspend(actor, absl::Seconds(5)));
  EXPECT_EQ(Witnessed(), 1u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, DroppedResumeTest, ::testing::Range<uint64_t>(1, 3));

}  // namespace
}  // namespace troupe
