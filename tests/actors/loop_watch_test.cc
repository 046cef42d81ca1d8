// Tests of LoopWatch: if an actor has blocked the event loop, the log names this actor. Otherwise
// the log names no actor.
#include "troupe/actors/activation/loop_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>

#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

// Passes all calls on to a real Host. Only the time that the thread has run or waited is set by the
// test.
class StarvedHost final : public Host {
 public:
  explicit StarvedHost(Host& host) : host_(host) {}
  Clock& clock() override { return host_.clock(); }
  kj::Timer& timer() override { return host_.timer(); }
  Random& random() override { return host_.random(); }
  Network& network() override { return host_.network(); }
  WebClient& web() override { return host_.web(); }
  const Log& log() const override { return host_.log(); }
  Id128 RandomId() override { return host_.RandomId(); }
  bool Post(kj::Function<void()> work) override { return host_.Post(kj::mv(work)); }
  bool PostControl(kj::Function<void()> work) override { return host_.PostControl(kj::mv(work)); }
  absl::Duration SinceLook() const override { return host_.SinceLook(); }
  ThreadTime thread_time() const override { return time; }
  kj::Promise<void> Offload(kj::Function<void()> work) override {
    return host_.Offload(kj::mv(work));
  }

  ThreadTime time = {absl::Seconds(1), absl::Seconds(1)};

 private:
  Host& host_;
};

void Work(std::chrono::milliseconds time) {
  const auto end = std::chrono::steady_clock::now() + time;
  while (std::chrono::steady_clock::now() < end) {
  }
}

// Runs `held` on an event loop as if it were a method of the actor Account/alice. Returns what is
// logged.
template <typename Held>
std::string Said(Held held, ThreadTime spent = {absl::Milliseconds(150), absl::ZeroDuration()}) {
  SetStandardErrorLogLevel(LogLevel::kInfo);
  auto machine = std::move(UvMachine::Create({.node = "test"})).value();
  StarvedHost host(machine->control());
  LoopWatch watch(host);
  host.timer().afterDelay(1 * kj::MILLISECONDS).wait(machine->wait_scope());
  ::testing::internal::CaptureStderr();
  const absl::Time start = host.clock().Now();
  host.time.ran += spent.ran;
  host.time.waited += spent.waited;
  held(watch);
  watch.Ended([] { return "Account.deposit on Account/alice"; });
  watch.Beat(start + absl::Milliseconds(160), absl::Milliseconds(150),
             [] { return std::vector<std::string>{"Account.deposit on Account/alice"}; });
  return ::testing::internal::GetCapturedStderr();
}

TEST(LoopWatch, NamesNoActorForWorkOfTheNode) {
  const auto said = Said([](LoopWatch& watch) {
    watch.RunOwn([&] {
      Work(std::chrono::milliseconds(150));
      EXPECT_TRUE(watch.WhatBlocks(absl::Now()).own);
    });
    EXPECT_FALSE(watch.WhatBlocks(absl::Now()).own);
  });
  EXPECT_THAT(said, AllOf(HasSubstr("an event loop was blocked by work of the node itself"),
                          Not(HasSubstr("alice")), Not(HasSubstr("Offload"))));
}

TEST(LoopWatch, NamesTheTurnThatRanWithinSuchWork) {
  const auto said = Said([](LoopWatch& watch) {
    watch.RunOwn([&] {
      auto turn = []() -> kj::Promise<void> {
        Work(std::chrono::milliseconds(150));
        return kj::READY_NOW;
      };
      (void)watch.Run(nullptr, turn, [] { return "Account.audit on Account/bob"; });
    });
  });
  EXPECT_THAT(said, AllOf(HasSubstr("Account.audit on Account/bob"), HasSubstr("Offload")));
}

TEST(LoopWatch, DoesNotBlameAShortTurnThatFollowsTheWorkOfOthers) {
  const auto said = Said([](LoopWatch& watch) {
    Work(std::chrono::milliseconds(400));
    const auto turn = []() -> kj::Promise<void> { return kj::READY_NOW; };
    (void)watch.Run(nullptr, turn, [] { return "Account.deposit on Account/alice"; });
  });
  EXPECT_THAT(said, AllOf(HasSubstr("perhaps by several methods that continued after a wait"),
                          Not(HasSubstr("alice"))));
}

TEST(LoopWatch, NamesNobodyWhereTheLoopGotNoProcessor) {
  const ThreadTime spent{absl::Milliseconds(10), absl::Milliseconds(140)};
  const auto said = Said([](LoopWatch&) { Work(std::chrono::milliseconds(150)); }, spent);
  EXPECT_THAT(said, AllOf(HasSubstr("an event loop got no processor time"), HasSubstr("ms=140"),
                          Not(HasSubstr("alice")), Not(HasSubstr("Offload"))));
}

TEST(LoopWatch, SaysThatTheProcessMayHaveBeenPaused) {
  const ThreadTime spent{absl::Milliseconds(2), absl::ZeroDuration()};
  EXPECT_THAT(Said([](LoopWatch&) {}, spent),
              HasSubstr("or the process or its computer was paused"));
}

}  // namespace
}  // namespace troupe
