// The example of watching that docs/guide/failure.md shows, with its tests.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "desk.troupe.h"
#include "troupe/testing/harness.h"
#include "troupe/watches/watches.h"

namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using troupe::Notice;
using troupe::testing::Harness;

class DeskActor final : public Desk::Actor, public troupe::WithWatches {
  Task<void> Assign(std::string job, Worker::Ref to) override {
    state_.assigned[job] = to;
    WatchActor(context(), to);
    context().Tell(to).Run(job);
    co_return;
  }
  Task<void> Follow(std::string node) override {
    WatchNode(context(), node);
    co_return;
  }
  Task<void> OnNotice(const Notice& notice) override {
    if (!notice.who) ++state_.nodes_gone;
    std::erase_if(state_.assigned, [&](const auto& job) {
      if (job.second != notice.who) return false;
      state_.waiting.push_back(job.first);
      return true;
    });
    co_return;
  }
  Task<Desk::WaitingReply> Waiting() const override {
    co_return {state_.waiting, state_.nodes_gone};
  }
};

class ErringWorker final : public Worker::Actor {
  Task<void> Run(std::string) override {
    context().Erase();
    co_return;
  }
};

std::vector<std::string> Waiting(Harness& harness, Desk::Ref desk) {
  return harness.Await(desk.Waiting()).jobs;
}

TEST(Desk, TakesAJobBackWhenItsWorkerHasEnded) {
  Harness harness;
  harness.Host<DeskActor>();
  harness.Fake<Worker>("w1");
  auto desk = harness.Get<Desk>("main");
  harness.Await(desk.Assign("sort", harness.Get<Worker>("w1")));
  EXPECT_THAT(harness.Watched(desk), ElementsAre("Worker/w1"));
  harness.Notify(desk, harness.Get<Worker>("w1"), Notice::Why::kSuspended, "the disk is full");
  EXPECT_THAT(Waiting(harness, desk), ElementsAre("sort"));
  EXPECT_THAT(harness.Watched(desk), IsEmpty());
}

TEST(Desk, HearsOfAWorkerThatErasesItself) {
  Harness harness({.nodes = 3});
  harness.Host<DeskActor>();
  harness.Host<ErringWorker>();
  auto desk = harness.Get<Desk>("main");
  harness.Await(desk.Assign("sort", harness.Get<Worker>("w1")));
  harness.Failover(desk);
  harness.Advance(absl::Seconds(1));
  EXPECT_THAT(Waiting(harness, desk), ElementsAre("sort"));
}

TEST(Desk, HearsOfANode) {
  Harness harness;
  harness.Host<DeskActor>();
  harness.Fake<Worker>("w1");
  auto desk = harness.Get<Desk>("main");
  harness.Await(desk.Follow("a"));
  EXPECT_THAT(harness.Watched(desk), ElementsAre("node a"));
  harness.NotifyNode(desk, "a");
  EXPECT_EQ(harness.Await(desk.Waiting()).nodes_gone, 1u);
}

TEST(Harness, NotifiesOnlyOfWhatIsWatched) {
  Harness harness;
  harness.Host<DeskActor>();
  harness.Fake<Worker>("w1");
  auto desk = harness.Get<Desk>("main");
  harness.Await(desk.Follow("a"));
  std::string text;
  try {
    harness.Notify(desk, harness.Get<Worker>("w1"), Notice::Why::kErased);
  } catch (const troupe::Error& e) {
    text = e.what();
  }
  EXPECT_THAT(text, HasSubstr("Notify: Desk/main does not watch Worker/w1; it watches: node a"));
}

}  // namespace
