// Tests that the Resume() of a dropped object has no more effects, although its code can still run
// for a moment, with a state that was undone (docs/channels.md C11).
#include "cluster_fixture.h"
#include "door.capnp.h"

namespace troupe {
namespace {

// What the first Resume() does after one of its turns has failed.
using LastWords = std::function<void(ResumeContext&)>;

kj::Promise<void> AddAtWitness(ResumeContext& work, uint64_t by) {
  auto request = work.Get<Doorkeeper>("witness", {1, by}).addRequest();
  request.setBy(by);
  return request.send().ignoreResult();
}

// addLater() makes Resume() add 1 at the actor "witness".
class StubbornActor final : public Actor<Doorkeeper, DoorkeeperState> {
 public:
  explicit StubbornActor(LastWords& last_words) : last_words_(last_words) {}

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
    auto added = AddAtWitness(work, 1);
    co_await added;
    if (const LastWords say = std::exchange(last_words_, nullptr)) {
      auto fails = work.InTurn([] { KJ_FAIL_REQUIRE("told to fail"); });
      say(work);
      co_await fails;
    }
    auto done = work.InTurn([this] { context().CancelResume(); });
    co_await done;
  }
  void Save(DoorkeeperState::Builder out) const override { out.setValue(value_); }
  void Load(DoorkeeperState::Reader in) override { value_ = in.getValue(); }

  LastWords& last_words_;
  uint64_t value_ = 0;
};

class DroppedResumeTest : public ClusterFixture {
 protected:
  uint64_t WitnessedAfter(LastWords last_words) {
    last_words_ = std::move(last_words);
    registry_.Host<StubbornActor>([this] { return kj::heap<StubbornActor>(last_words_); });
    Start({"a", "b", "c"});
    cluster_->Await(client_->Get<Doorkeeper>("x").addLaterRequest().send().ignoreResult());
    cluster_->Run(absl::Seconds(2));
    EXPECT_FALSE(last_words_);
    return cluster_->Await(client_->Get<Doorkeeper>("witness").addRequest().send().then(
        [](auto&& reply) { return reply.getValue(); }));
  }

  LastWords last_words_;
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

INSTANTIATE_TEST_SUITE_P(Seeds, DroppedResumeTest, ::testing::Range<uint64_t>(1, 3));

}  // namespace
}  // namespace troupe
