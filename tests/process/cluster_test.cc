// Tests of the failures that docs/semantics.md lists, under load, with real processes, sockets and
// signals.
//
// Each test runs three wordcount nodes, counts words with many open calls, causes a failure, and
// reads back every count.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <map>
#include <optional>

#include "cluster_processes.h"
#include "load.h"
#include "node_ending.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/uv_machine.h"
#include "wordcount.capnp.h"

namespace troupe {
namespace {

constexpr absl::Duration kLimit = absl::Seconds(40);

std::vector<std::string> MakeWords() {
  std::vector<std::string> words;
  for (int i = 0; i < 3000; ++i) words.push_back("word" + std::to_string(i * i % 301));
  return words;
}

class ProcessTest : public ::testing::Test {
 protected:
  ProcessTest() {
    SetStandardErrorLogLevel(LogLevel::kError);
    machine_ = std::move(UvMachine::Create({.node = "test"})).value();
    char directory[] = "/tmp/troupe-process-test-XXXXXX";
    directory_ = mkdtemp(directory);
    auto places = ClusterProcesses::OnLoopback(3);
    places[2].arguments = {"--workers", "3"};  // As on a machine of another size.
    cluster_ =
        std::make_unique<ClusterProcesses>(ClusterPlan{.binary = TROUPE_WORDCOUNT,
                                                       .directory = directory_,
                                                       .places = std::move(places),
                                                       .arguments = {"--drain-limit", "1s"}});
    cluster_->StartAll();
    client_ = std::make_unique<Client>(machine_->control(),
                                       ClientOptions{.nodes = cluster_->addresses()});
    load_ = std::make_unique<Load>(machine_->control(), *client_, words_, 128);
  }
  ~ProcessTest() noexcept override {
    load_ = nullptr;
    client_ = nullptr;
    cluster_ = nullptr;
    if (!HasFailure()) {
      std::filesystem::remove_all(directory_);
    } else {
      std::fprintf(stderr, "logs of the nodes: %s\n", directory_.c_str());
    }
  }

  void TearDown() override { EXPECT_THAT(EndNodes(*cluster_), ::testing::IsEmpty()); }

  void Run(absl::Duration duration) {
    machine_->control()
        .timer()
        .afterDelay(absl::ToInt64Microseconds(duration) * kj::MICROSECONDS)
        .wait(machine_->wait_scope());
  }
  template <typename Done>
  bool RunUntil(Done done, absl::Duration limit = kLimit) {
    const absl::Time deadline = machine_->control().clock().Now() + limit;
    while (!done()) {
      if (machine_->control().clock().Now() > deadline) return false;
      Run(absl::Milliseconds(5));
    }
    return true;
  }
  // Returns true if all three nodes are up, and every shard has three in-sync replicas.
  bool IsStable() {
    const auto& map = ClientAccess(*client_).map();
    if (!map || map->nodes.size() != 3) return false;
    for (const auto& node : map->nodes) {
      if (node.state != NodeState::kUp) return false;
    }
    for (const auto& shard : map->shards) {
      if (shard.state != ShardState::kActive || shard.isr.size() != 3) return false;
      for (ReplicaId replica : shard.isr) {
        if (!map->IsUp(replica)) return false;
      }
    }
    return true;
  }
  void Start() {
    ASSERT_TRUE(RunUntil([&] { return IsStable(); }));
    load_->Start();
    ASSERT_TRUE(RunUntil([&] { return load_->answered() > 500; }));
  }
  // Ends the load, and compares every count with the answers that the callers got.
  void StopAndCheck() {
    load_->StopAfterPass();
    load_->Done().Wait(machine_->wait_scope());
    EXPECT_EQ(load_->errors(), 0u) << load_->last_error();
    std::map<std::string, uint64_t> expected;
    for (const auto& word : words_) expected[word] += load_->passes();
    for (const auto& [word, count] : expected) {
      EXPECT_EQ(client_->Get<Word>(word).Count().Wait(machine_->wait_scope()), count) << word;
    }
  }
  size_t IndexOf(const std::string& name) { return static_cast<size_t>(cluster_->IndexOf(name)); }
  std::string Coordinator() {
    auto status =
        ClientAccess(*client_).Status("n1", absl::Seconds(5)).wait(machine_->wait_scope());
    capnp::FlatArrayMessageReader reader(status.words());
    return reader.getRoot<wire::StatusFrame>().getCoordinator().cStr();
  }
  bool IsUp(const std::string& name) {
    const auto* node = ClientAccess(*client_).map()->FindNode(name);
    return node != nullptr && node->state == NodeState::kUp;
  }
  void KillAndRestart(const std::string& name) {
    const Boot boot = ClientAccess(*client_).map()->FindNode(name)->boot;
    cluster_->Kill(IndexOf(name), SIGKILL);
    ASSERT_TRUE(RunUntil([&] { return !ClientAccess(*client_).map()->IsUp(boot); }))
        << "no node noticed the death of " << name;
    Run(absl::Milliseconds(500));
    cluster_->Start(IndexOf(name));
    ASSERT_TRUE(RunUntil([&] { return IsStable(); })) << name << " did not join the cluster again";
  }

  const std::vector<std::string> words_ = MakeWords();
  kj::Own<UvMachine> machine_;
  std::string directory_;
  std::unique_ptr<ClusterProcesses> cluster_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<Load> load_;
};

TEST_F(ProcessTest, KillOfTheCoordinatorLosesAndDoublesNothing) {
  Start();
  KillAndRestart(Coordinator());
  StopAndCheck();
}

TEST_F(ProcessTest, KillOfEachNodeInTurnLosesAndDoublesNothing) {
  Start();
  for (const char* name : {"n1", "n2", "n3"}) KillAndRestart(name);
  StopAndCheck();
}

TEST_F(ProcessTest, ARestartFasterThanDetectionLosesAndDoublesNothing) {
  Start();
  const Boot before = ClientAccess(*client_).map()->FindNode("n2")->boot;
  cluster_->Kill(IndexOf("n2"), SIGKILL);
  cluster_->Start(IndexOf("n2"));
  ASSERT_TRUE(RunUntil(
      [&] { return ClientAccess(*client_).map()->FindNode("n2")->boot > before && IsStable(); }));
  StopAndCheck();
}

TEST_F(ProcessTest, AStoppedNodeIsReplacedAndComesBackAsAFollower) {
  Start();
  const std::string stopped = Coordinator();
  cluster_->Kill(IndexOf(stopped), SIGSTOP);
  ASSERT_TRUE(RunUntil([&] { return !IsUp(stopped); }));
  Run(absl::Seconds(1));
  cluster_->Kill(IndexOf(stopped), SIGCONT);
  ASSERT_TRUE(RunUntil([&] { return IsStable(); }));
  StopAndCheck();
}

TEST_F(ProcessTest, AnOrderlyStopIsNotFeltByCallers) {
  Start();
  load_->MarkKill(machine_->control().clock().Now());
  cluster_->Kill(IndexOf("n2"), SIGTERM);
  ASSERT_TRUE(RunUntil([&] {
    const auto* node = ClientAccess(*client_).map()->FindNode("n2");
    return node == nullptr || node->state == NodeState::kLeft;
  }));
  Run(absl::Milliseconds(300));
  EXPECT_LT(load_->GapSinceKill(), TROUPE_TEST_SLOWDOWN * absl::Seconds(1));
  StopAndCheck();
}

// Log rotation, or a terminal that closes, may send SIGHUP to all nodes at once. No node may end
// because of this signal.
TEST_F(ProcessTest, AHangupEndsNobody) {
  Start();
  for (const char* name : {"n1", "n2", "n3"}) cluster_->Kill(IndexOf(name), SIGHUP);
  Run(absl::Milliseconds(500));
  for (const char* name : {"n1", "n2", "n3"}) {
    EXPECT_EQ(cluster_->Ended(IndexOf(name)), std::nullopt) << name;
  }
  StopAndCheck();
}

// Two of the three nodes are killed, and the third gets SIGTERM. It may hold the last replicas, and
// without a quorum it cannot move them elsewhere. So it must keep running until a second SIGTERM.
TEST_F(ProcessTest, ToldToEndWithoutAQuorumItGoesOnUntilItIsToldAgain) {
  ASSERT_TRUE(RunUntil([&] { return IsStable(); }));
  cluster_->Kill(IndexOf("n1"), SIGKILL);
  cluster_->Kill(IndexOf("n2"), SIGKILL);
  cluster_->Kill(IndexOf("n3"), SIGTERM);
  Run(absl::Seconds(3));
  EXPECT_EQ(cluster_->Ended(IndexOf("n3")), std::nullopt);
  cluster_->Kill(IndexOf("n3"), SIGTERM);
  std::optional<int> ended;
  EXPECT_TRUE(RunUntil([&] { return (ended = cluster_->Ended(IndexOf("n3"))).has_value(); }));
  EXPECT_TRUE(ended && WIFSIGNALED(*ended));
}

}  // namespace
}  // namespace troupe
