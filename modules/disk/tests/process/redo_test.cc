// The redo log on real processes and files.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>
#include <vector>

#include "disk_process_fixture.h"
#include "hello.troupe.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class RedoProcessTest : public DiskProcessFixture {
 protected:
  RedoProcessTest() : DiskProcessFixture(TROUPE_HELLO) {}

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
  // Outdates each marker that names this run of the kernel.
  void PretendAReboot() {
    for (int i = 0; i < 3; ++i) {
      for (const auto& file : std::filesystem::directory_iterator(DataOf(i) + "/redo")) {
        const std::string path = file.path();
        if (path.find("/whole-") == path.npos || path.ends_with("-flushed")) continue;
        std::filesystem::rename(path, path + "-earlier");
        break;
      }
    }
  }
  std::string AskIfReady() {
    auto& network = machine_->control().network();
    auto stream = Await(network.Dial(nodes_->addresses()[0], kLimit)).stream;
    const std::string request =
        "GET /ready HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
    stream->write(request.data(), request.size()).wait(machine_->wait_scope());
    return Await(stream->readAllText()).cStr();
  }
};

TEST_F(RedoProcessTest, NothingIsLostOrDoubledThoughAllNodesAreKilledAtOnce) {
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

TEST_F(RedoProcessTest, ACleanStopSurvivesARebootAndAKillDoesNotAndReadySaysSo) {
  Start(3);
  Greet("k");
  nodes_->Stop();
  PretendAReboot();
  RestartAll();
  EXPECT_EQ(Greet("k"), 2u);
  KillAll(SIGKILL);
  PretendAReboot();
  RestartAll();
  const auto error = kj::runCatchingExceptions([this] { Greet("k"); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(error)), HasSubstr("StateLost"));
  EXPECT_THAT(AskIfReady(), ::testing::AllOf(HasSubstr(" 503 "), HasSubstr(" are lost")));
}

}  // namespace
}  // namespace troupe
