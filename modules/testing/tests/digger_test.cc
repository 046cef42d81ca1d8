// Tests of actors that do long work: on another thread, the work delays no other actor. If the work
// blocks the event loop, the log names the method.
#include "digger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "troupe/testing/harness.h"
#include "troupe/testing/local_node.h"

namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using troupe::testing::Harness;
using troupe::testing::LocalNode;

TEST(Offload, GivesWhatTheWorkReturns) {
  Harness harness;
  harness.Host<DiggerActor>();
  auto mole = harness.Get<Digger>("mole");
  EXPECT_EQ(harness.Await(mole.Dig(0)), 1u);
  EXPECT_THAT(harness.Fails(mole.BreakSpade()), HasSubstr("the spade broke"));
}

TEST(Offload, KeepsNoOtherActorWaiting) {
  LocalNode node;
  node.Host<DiggerActor>();
  node.Await(node.Get<Digger>("quick").Rest(0));
  // The node has only one event loop. It must answer many calls in a row while the work runs.
  bool done = false;
  auto dug = node.Get<Digger>("deep")
                 .Dig(600'000'000)
                 .AsPromise()
                 .then([&](uint64_t) { done = true; })
                 .eagerlyEvaluate(nullptr);
  for (int i = 0; i < 5; ++i) node.Await(node.Get<Digger>("quick").Rest(0));
  EXPECT_FALSE(done);
  node.Await(kj::mv(dug));
}

// An observer (an object in a client) that adds up the depths with which its Dig() is called.
class Foreman final : public Digger::Actor {
 public:
  explicit Foreman(uint64_t& heard) : heard_(heard) {}

 private:
  Task<uint64_t> Dig(uint32_t depth) override { co_return heard_ += depth; }
  Task<void> DigHere(uint32_t) override { co_return; }
  Task<void> DigLater(uint32_t, uint32_t) override { co_return; }
  Task<void> BreakSpade() override { co_return; }
  Task<void> Rest(uint32_t) const override { co_return; }
  void Save(DiggerState::Builder) const override {}
  void Load(DiggerState::Reader) override {}
  uint64_t& heard_;
};

TEST(Harness, HasObserversAndAWallClock) {
  Harness harness;
  harness.Host<DiggerActor>();
  uint64_t heard = 0;
  auto foreman = harness.Observe<Foreman>(heard);
  EXPECT_EQ(harness.Await(foreman.ref().Dig(5)), 5u);
  EXPECT_EQ(heard, 5u);
  const absl::Time before = harness.Now();
  harness.AdvanceWallClocks(absl::Hours(24));
  EXPECT_GT(harness.Now(), before + absl::Hours(24));
  EXPECT_LT(harness.Now(), before + absl::Hours(24) + absl::Seconds(1));
}

TEST(Sleep, LastsAsLongAsItIsToldTo) {
  Harness harness;
  harness.Host<DiggerActor>();
  bool rested = false;
  auto rest = harness.Get<Digger>("mole")
                  .Rest(500)
                  .AsPromise()
                  .then([&] { rested = true; })
                  .eagerlyEvaluate(nullptr);
  harness.Advance(absl::Milliseconds(450));
  EXPECT_FALSE(rested);
  harness.Advance(absl::Milliseconds(100));
  EXPECT_TRUE(rested);
}

// Returns what a node writes on standard error while `method` runs.
template <typename Method>
std::string Said(Method method) {
  LocalNode node;
  node.Host<DiggerActor>();
  auto mole = node.Get<Digger>("mole");
  node.Await(mole.Rest(1));
  ::testing::internal::CaptureStderr();
  auto caught = kj::runCatchingExceptions([&] {
    node.Await(method(mole));
    node.Await(mole.Rest(250));  // Gives the node time to log that its loop was blocked.
  });
  std::string said = ::testing::internal::GetCapturedStderr();
  KJ_IF_MAYBE (e, caught) said += e->getDescription().cStr();
  return said;
}

TEST(Watchdog, NamesTheMethodThatHeldUpItsLoop) {
  EXPECT_THAT(
      Said([](Digger::Ref& mole) { return mole.DigHere(300); }),
      AllOf(HasSubstr("an event loop was blocked "), HasSubstr("Digger.digHere on Digger/mole"),
            HasSubstr("run blocking or long work with Offload()")));
}

TEST(Watchdog, NamesTheOneThatDidSoAfterAWait) {
  EXPECT_THAT(
      Said([](Digger::Ref& mole) { return mole.DigLater(300, 0); }),
      AllOf(HasSubstr("an event loop was blocked "), HasSubstr("Digger.digLater on Digger/mole")));
}

TEST(Watchdog, NamesTheOneThatDidSoBetweenTwoWaits) {
  EXPECT_THAT(
      Said([](Digger::Ref& mole) { return mole.DigLater(300, 200); }),
      AllOf(HasSubstr("an event loop was blocked "), HasSubstr("Digger.digLater on Digger/mole")));
}

TEST(Watchdog, SpeaksWhileTheLoopStandsStill) {
  EXPECT_THAT(Said([](Digger::Ref& mole) { return mole.DigHere(1900); }),
              AllOf(HasSubstr("a worker is blocked"), HasSubstr("Digger.digHere on Digger/mole")));
}

TEST(Watchdog, SaysNothingOfWhatIsOffTheLoop) {
  std::string said = "untried";
  // On a busy machine, the log may have a line although no actor blocked the event loop. So one
  // run of three with an empty log is enough.
  for (int i = 0; i < 3 && !said.empty(); ++i) {
    said = Said([](Digger::Ref& mole) { return mole.Rest(400); });
  }
  EXPECT_EQ(said, "");
}

}  // namespace
