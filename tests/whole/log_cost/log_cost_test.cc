// How many bytes and flushes a call costs the write-ahead log of each node, with three real nodes
// and default settings. Each test prints its figures, which docs/performance.md explains.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "absl/strings/str_format.h"
#include "cluster_processes.h"
#include "coverage.h"
#include "log_cost.troupe.h"
#include "node_ending.h"
#include "run_directory.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/replication/log_format.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

class LogCostTest : public ::testing::Test {
 public:
  static constexpr int kNodes = 3;
  struct Cost {  // For one node.
    double bytes = 0, flushes = 0;
  };
  using Work = Task<void> (LogCostTest::*)(int number);

  ~LogCostTest() noexcept override {}

  void SetUp() override {
    SetStandardErrorLogLevel(LogLevel::kError);
    auto places = ClusterProcesses::OnLoopback(kNodes);
    for (int i = 0; i < kNodes; ++i) places[i].arguments = {"--data-dir=" + DataOf(i)};
    nodes_.emplace(ClusterPlan{
        .binary = TROUPE_LOG_COST_NODE, .directory = directory_.path(), .places = places});
    nodes_->StartAll();
    for (int i = 0; i < 300 * TROUPE_TEST_SLOWDOWN; ++i) {
      // Only a new client is sure to get the whole newest cluster map.
      client_.emplace(machine_->control(), ClientOptions{.nodes = nodes_->addresses()});
      client_->Connected(absl::Minutes(1)).Wait(machine_->wait_scope());
      if (const Coverage cover = Cover(*ClientAccess(*client_).map());
          cover.full() && cover.up == kNodes)
        return;
      machine_->control().timer().afterDelay(100 * kj::MILLISECONDS).wait(machine_->wait_scope());
    }
    FAIL() << "the nodes did not form a cluster in time";
  }
  void TearDown() override { EXPECT_THAT(EndNodes(*nodes_), ::testing::IsEmpty()); }

  Task<void> Count(int number) { co_await client_->Get<Meter>(KeyOf(number)).Add(); }
  Task<void> DeliverByOwnActor(int number) { return Deliver(KeyOf(number), KeyOf(number)); }
  // The ids are in no order, like random ones.
  Task<void> DeliverByOneActor(int number) {
    return Deliver(KeyOf(0), KeyOf(number * 7919 % 10'007));
  }

  // Does `work` for the numbers from `first` up to `end`, and returns the average cost.
  Cost Run(Work work, int first, int end, int callers) {
    const Cost before = ReadLogs();
    int next = first;
    std::vector<Task<void>> loops;
    for (int i = 0; i < callers; ++i) loops.push_back(Loop(work, next, end));
    for (auto& loop : loops) loop.Wait(machine_->wait_scope());
    const Cost after = ReadLogs();
    return {(after.bytes - before.bytes) / (end - first),
            (after.flushes - before.flushes) / (end - first)};
  }
  static void ExpectAtMost(const char* what, const Cost& cost, const Cost& most) {
    absl::PrintF("%s: %.0f bytes, %.2f flushes\n", what, cost.bytes, cost.flushes);
    EXPECT_GT(cost.flushes, 0) << what;
    EXPECT_LE(cost.bytes, most.bytes) << what;
    EXPECT_LE(cost.flushes, most.flushes) << what;
  }

 private:
  static std::string KeyOf(int number) { return absl::StrFormat("%08d", number); }
  std::string DataOf(int node) const { return absl::StrCat(directory_.path(), "/data", node); }

  Task<void> Loop(Work work, int& next, int end) {
    while (next < end) {
      auto done = (this->*work)(next++);
      co_await done;
    }
  }
  Task<void> Deliver(std::string key, std::string id) {
    const auto courier = client_->Get<Courier>(key);
    co_await courier.Deliver(id);
    for (bool completed = false; !completed;) {
      const auto shown = co_await courier.DescribeWorkflow(id);
      completed = shown.getWorkflow().getStatus() == schema::WorkflowInfo::Status::COMPLETED;
    }
  }

  // Each block has had one flush. The logs stay so small that no checkpoint removes a file.
  Cost ReadLogs() const {
    Cost sum;
    for (int node = 0; node < kNodes; ++node) {
      std::error_code none_yet;
      for (const auto& file :
           std::filesystem::directory_iterator(DataOf(node) + "/log", none_yet)) {
        std::ostringstream bytes;
        bytes << std::ifstream(file.path()).rdbuf();
        const uint64_t number = std::stoull(file.path().stem());
        const auto head = DecodeLogFileHead(number, bytes.view());
        if (!head) continue;
        // A node may be writing, so the last block can look damaged.
        (void)ReadLogBlocks(head->log, number, bytes.view(), [&sum](std::string_view body) {
          sum.bytes += static_cast<double>(kLogBlockHeadBytes + body.size());
          ++sum.flushes;
          return absl::OkStatus();
        });
      }
    }
    return {sum.bytes / kNodes, sum.flushes / kNodes};
  }

  RunDirectory directory_{"troupe-log-cost-test-"};
  kj::Own<UvMachine> machine_ = UvMachine::Create({.node = "test"}).value();
  std::optional<ClusterProcesses> nodes_;
  std::optional<Client> client_;
};

// How many of 64 callers share a flush depends on the speed of the disk, so those bounds are loose.

TEST_F(LogCostTest, ACountersChangeIsOneSmallEntryWithOneFlush) {
  constexpr int kActors = 2000;
  Run(&LogCostTest::Count, 0, kActors, 64);  // A first change also counts the shard's actors.
  ExpectAtMost("a counter, 1 caller", Run(&LogCostTest::Count, 0, 500, 1), {270, 1.05});
  ExpectAtMost("a counter, 64 callers", Run(&LogCostTest::Count, 0, kActors, 64), {250, 0.5});
}

TEST_F(LogCostTest, AWorkflowFlushesOnceBeforeEachEffectAndOnceAtItsEnd) {
  constexpr Work kWork = &LogCostTest::DeliverByOwnActor;
  Run(kWork, 0, 1000, 64);
  ExpectAtMost("a workflow, 1 caller", Run(kWork, 1000, 1200, 1), {2500, 4.2});
  ExpectAtMost("a workflow, 64 callers", Run(kWork, 1200, 2200, 64), {2600, 2});
}

TEST_F(LogCostTest, AWorkflowDoesNotWriteTheOtherWorkflowsOfItsActorAgain) {
  constexpr Work kWork = &LogCostTest::DeliverByOneActor;
  Run(kWork, 0, 1000, 64);
  // The bytes vary by a fifth, with how full the 64 callers have left the pages.
  ExpectAtMost("a workflow beside 1,000 ended ones, 1 caller", Run(kWork, 1000, 1200, 1),
               {9800, 4.2});
}

}  // namespace
}  // namespace troupe
