// Durable types on real processes, sockets and files: answered calls are not lost when all nodes
// are killed at once.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/mount.h>

#include <filesystem>
#include <fstream>
#include <vector>

#include "disk_process_fixture.h"
#include "savings.troupe.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kSavers = 8;

class DurableProcessTest : public DiskProcessFixture {
 protected:
  DurableProcessTest() : DiskProcessFixture(TROUPE_SAVINGS) {}

  uint64_t Deposit(const std::string& key) {
    return Await(client_->Get<Savings>(key).WithDeadline(kLimit).Deposit(1).AsPromise());
  }
  // Makes one deposit after another. Each answer must be the number of deposits so far.
  Task<void> Save(uint64_t saver) {
    const auto key = "saver" + std::to_string(saver);
    while (!stop_) {
      auto deposit = client_->Get<Savings>(key).WithDeadline(kLimit).Deposit(1);
      const uint64_t balance = co_await deposit;
      EXPECT_EQ(balance, ++answered_[saver]) << key;
    }
  }

  uint64_t answered_[kSavers] = {};
};

TEST_F(DurableProcessTest, NothingIsLostOrDoubledThoughAllNodesAreKilledAtOnce) {
  Start(3);
  std::vector<kj::Promise<void>> savers;
  for (uint64_t i = 0; i < kSavers; ++i) {
    savers.push_back(Save(i).AsPromise().eagerlyEvaluate(nullptr));
  }
  for (int round = 0; round < 3; ++round) {
    Wait(absl::Milliseconds(700));
    KillAll(SIGKILL);
    for (size_t i = 0; i < 3; ++i) {
      nodes_->Start((i + static_cast<size_t>(round)) % 3);
      if (round == 1) Wait(absl::Milliseconds(400));
    }
    Wait(absl::Seconds(2));
  }
  stop_ = true;
  for (auto& saver : savers) Await(kj::mv(saver));
  for (uint64_t i = 0; i < kSavers; ++i) {
    EXPECT_GT(answered_[i], 20u);
    const auto key = "saver" + std::to_string(i);
    EXPECT_EQ(Await(client_->Get<Savings>(key).Balance().AsPromise()), answered_[i]);
  }
}

TEST_F(DurableProcessTest, OneNodeWithADataDirectoryIsEnough) {
  Start(1);
  for (uint64_t i = 1; i <= 50; ++i) EXPECT_EQ(Deposit("x"), i);
  nodes_->Kill(0, SIGKILL);
  nodes_->Start(0);
  EXPECT_EQ(Deposit("x"), 51u);
}

TEST_F(DurableProcessTest, AnOrderlyEndOfAllNodesLosesNothing) {
  Start(3);
  EXPECT_EQ(Deposit("x"), 1u);
  nodes_->Stop();
  nodes_->StartAll();
  EXPECT_EQ(Deposit("x"), 2u);
}

// All disks are full at the same time, as happens when they have equal sizes.
TEST_F(DurableProcessTest, DisksThatAreAllFullRefuseNewActorsAndEndNobody) {
  for (int i = 0; i < 3; ++i) {
    std::filesystem::create_directory(DataOf(i));
    if (mount("tmpfs", DataOf(i).c_str(), "tmpfs", 0, "size=64m") == 0) continue;
    Start(1);  // TearDown() ends the nodes, so there must be one.
    GTEST_SKIP() << "this test needs small disks, but it may not mount them: run it as root";
  }
  Start(3);
  for (const char* key : {"x", "y"}) EXPECT_EQ(Deposit(key), 1u);
  for (int i = 0; i < 3; ++i) {
    std::ofstream ballast(DataOf(i) + "/ballast", std::ios::binary);
    const std::string block(1 << 20, 'x');
    while (ballast.write(block.data(), block.size()).flush()) {
    }
  }
  std::string error;
  for (int i = 0; i < 200 && error.find(" full") == error.npos; ++i) {
    auto fresh = client_->Get<Savings>("new" + std::to_string(i)).WithDeadline(absl::Seconds(1));
    error = Await(fresh.Deposit(1).AsPromise().then([](uint64_t) { return std::string(); },
                                                    [](kj::Exception&& e) { return Words(e); }));
    Wait(absl::Milliseconds(50));  // The log has some room left, and nodes look only now and then.
  }
  EXPECT_THAT(error, HasSubstr(" full"));
  EXPECT_EQ(Await(client_->Get<Savings>("y").Balance().AsPromise()), 1u);
  for (int i = 0; i < 3; ++i) std::filesystem::remove(DataOf(i) + "/ballast");
  // Each node checks only now and then whether its disk has free space again. So the first calls
  // may still fail.
  uint64_t balance = 0;
  for (int i = 0; i < 50 && balance == 0; ++i) {
    auto call = client_->Get<Savings>("z").Deposit(2).AsPromise();
    balance = Await(call.catch_([](kj::Exception&&) { return uint64_t{0}; }));
    if (balance == 0) Wait(absl::Milliseconds(100));
  }
  EXPECT_EQ(balance, 2u);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(TimesReady(i), 1u) << "a node ended: " << LogOf(i);
  for (int i = 0; i < 3; ++i) umount2(DataOf(i).c_str(), MNT_DETACH);
}

// It would count as in sync for all its durable shards, and have nothing of them.
TEST_F(DurableProcessTest, AProgramWithoutTheModuleDoesNotStartOnDurableActors) {
  Start(1);
  EXPECT_EQ(Deposit("x"), 1u);
  nodes_->Kill(0, SIGKILL);
  EXPECT_THAT(
      OutputOf("timeout 5 " TROUPE_HELLO_CORE " --name n1 --listen 127.0.0.1:0 --data-dir " +
               DataOf(0)),
      HasSubstr("is to be kept in the data directory, but this program lacks the module"));
  nodes_->Start(0);
  EXPECT_EQ(Deposit("x"), 2u);
}

TEST(DurableNode, WithoutTheModuleDoesNotStartAndSaysWhichOneIsMissing) {
  const std::string path = ::testing::TempDir() + "no-module-" + std::to_string(getpid());
  const auto text =
      OutputOf(TROUPE_SAVINGS_CORE " --name n --listen 127.0.0.1:0 --data-dir " + path);
  std::filesystem::remove_all(path);
  EXPECT_THAT(text, HasSubstr("this program lacks the module for that"));
}

TEST(DurableNode, WithoutADataDirectoryDoesNotStartAndSaysWhichSettingIsMissing) {
  const auto text = OutputOf(std::string(TROUPE_SAVINGS) + " --name n --listen 127.0.0.1:0");
  EXPECT_THAT(text, HasSubstr("code 1"));
  EXPECT_THAT(text, HasSubstr("so its state is kept on disk, but this node has no data directory: "
                              "set --data-dir PATH"));
  EXPECT_THAT(text, HasSubstr("(setting data-dir)"));
}

}  // namespace
}  // namespace troupe
