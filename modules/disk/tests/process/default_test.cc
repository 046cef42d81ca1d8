// A type without any annotation, on real processes with data directories.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>
#include <vector>

#include "disk_process_fixture.h"
#include "hello.troupe.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class DefaultProcessTest : public DiskProcessFixture {
 protected:
  DefaultProcessTest() : DiskProcessFixture(TROUPE_HELLO) {}

  uint64_t Greet(const std::string& key) {
    return Await(client_->Get<Greeter>(key).WithDeadline(kLimit).Greet("x").AsPromise()).times;
  }
  Task<void> KeepGreeting(std::string key) {
    for (uint64_t times = 1; !stop_; ++times) {
      auto greeting = client_->Get<Greeter>(key).WithDeadline(kLimit).Greet("x");
      const auto reply = co_await greeting;
      EXPECT_EQ(reply.times, times) << key;
    }
  }
  void RestartAll() {
    for (size_t i = 0; i < 3; ++i) nodes_->Start(i);
  }
  // Waits for the end of the process, which holds the lock of its data directory until then.
  void StopNode(size_t node) {
    nodes_->Kill(node, SIGTERM);
    for (int i = 0; i < 300 && !nodes_->Ended(node); ++i) Wait(absl::Milliseconds(100));
  }
  void StartAgain(size_t node) {
    const size_t before = TimesReady(node);
    nodes_->Start(node);
    for (int i = 0; i < 300 && TimesReady(node) == before; ++i) Wait(absl::Milliseconds(100));
  }
  void AwaitLogOf(size_t node, const std::string& text) {
    for (int i = 0; i < 300 && LogOf(node).find(text) == std::string::npos; ++i)
      Wait(absl::Milliseconds(100));
    EXPECT_THAT(LogOf(node), HasSubstr(text));
  }
};

TEST_F(DefaultProcessTest, NothingIsLostOrDoubledThoughAllNodesAreKilledAtOnce) {
  Start(3);
  Greet("idle");
  std::vector<kj::Promise<void>> callers;
  for (int i = 0; i < 32; ++i)
    callers.push_back(KeepGreeting("k" + std::to_string(i)).AsPromise().eagerlyEvaluate(nullptr));
  for (uint64_t round = 0; round < 3; ++round) {
    Wait(absl::Milliseconds(700));
    KillAll(SIGKILL);
    RestartAll();
    EXPECT_EQ(Greet("idle"), 2 + round);
  }
  stop_ = true;
  for (auto& caller : callers) Await(kj::mv(caller));
}

TEST_F(DefaultProcessTest, ANodeWithAFlippedBitInItsLogFetchesNewReplicas) {
  Start(3);
  for (int i = 0; i < 50; ++i) Greet("k" + std::to_string(i));
  nodes_->Kill(0, SIGKILL);
  std::fstream log(DataOf(0) + "/log/000000000001.wal");
  const int byte = log.seekg(1000).get();
  ASSERT_TRUE(log.seekp(1000).put(static_cast<char>(byte ^ 1)).flush());
  nodes_->Start(0);
  AwaitLogOf(0, "it keeps what is whole");
  nodes_->Kill(1, SIGKILL);
  for (int i = 0; i < 50; ++i) EXPECT_EQ(Greet("k" + std::to_string(i)), 2u);
  StartAgain(1);
}

TEST_F(DefaultProcessTest, ALogThatIsDeletedUnderItsNodeIsReplaced) {
  Start(1);
  EXPECT_EQ(Greet("k"), 1u);
  const std::string folder = DataOf(0) + "/log";
  std::filesystem::remove_all(folder);
  EXPECT_EQ(Greet("k"), 2u);
  AwaitLogOf(0, "a file of the write-ahead log was deleted");
  AwaitLogOf(0, "the write-ahead log is whole again");
  nodes_->Kill(0, SIGKILL);
  StartAgain(0);
  EXPECT_EQ(Greet("k"), 3u);
}

TEST_F(DefaultProcessTest, ALoneNodeDoesNotGoOnFromALogThatWasCutShortAfterItsStop) {
  Start(1);
  for (int i = 0; i < 50; ++i) Greet("k");
  StopNode(0);
  const std::string log = DataOf(0) + "/log/000000000001.wal";
  std::filesystem::resize_file(log, 3000);
  nodes_->Start(0);
  AwaitLogOf(0, "but can be read only up to byte");
  EXPECT_TRUE(std::filesystem::exists(log));
  // The damage is remembered, although the node has begun a new log.
  nodes_->Kill(0, SIGKILL);
  StartAgain(0);
  auto greeting = client_->Get<Greeter>("k").WithDeadline(absl::Seconds(3)).Greet("x").AsPromise();
  EXPECT_THAT(Await(greeting.then([](auto&&) { return std::string("answered"); },
                                  [](kj::Exception&& e) { return Words(e); })),
              HasSubstr("troupe salvage"));
}

TEST_F(DefaultProcessTest, ANodeThatWasStoppedMakesAMajorityWithAnyOther) {
  Start(3);
  EXPECT_EQ(Greet("k"), 1u);
  StopNode(0);
  AwaitLogOf(0, "the cluster expects this node back");
  EXPECT_EQ(Greet("k"), 2u);
  nodes_->Kill(1, SIGKILL);
  nodes_->Start(0);
  EXPECT_EQ(Greet("k"), 3u);
  StartAgain(1);
}

}  // namespace
}  // namespace troupe
