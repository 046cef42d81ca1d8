// Tests teams, bags and blobs in real processes that are killed and drained. The simulator replaces
// their threads by fibers, so only this test lets the sanitizers check the real threads.
#include <gmock/gmock.h>
#include <signal.h>
#include <stdlib.h>

#include <filesystem>

#include "cluster_processes.h"
#include "node_ending.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/team.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

TEST(ParallelProcesses, ATeamWithTasksAndBlobsSurvivesAKillAndADrain) {
  SetStandardErrorLogLevel(LogLevel::kError);
  auto machine = std::move(UvMachine::Create({.node = "test"})).value();
  char directory[] = "/tmp/troupe-parallel-test-XXXXXX";
  ClusterProcesses cluster({.binary = TROUPE_PARALLEL_NODE,
                            .directory = mkdtemp(directory),
                            .places = ClusterProcesses::OnLoopback(3),
                            .arguments = {"--shards", "16"}});
  SCOPED_TRACE(std::string("the logs of the nodes are in ") + directory);
  cluster.StartAll();
  Client client(machine->control(), {.nodes = cluster.addresses()});
  const auto run_until = [&](auto done) {
    for (int turn = 0; turn < 3000 * TROUPE_TEST_SLOWDOWN; ++turn) {
      if (done()) return true;
      ClientAccess(client).timer().afterDelay(10 * kj::MILLISECONDS).wait(machine->wait_scope());
    }
    return false;
  };
  const auto all_in_sync = [&] {
    const auto& map = ClientAccess(client).map();
    const auto is_up = [&](ReplicaId replica) { return map->IsUp(replica); };
    return map && std::ranges::all_of(map->shards, [&](const auto& shard) {
             return std::ranges::count_if(shard.isr, is_up) == 3;
           });
  };
  const Team team(client, "crew");
  const auto status = [&] { return team.Status().Wait(machine->wait_scope()); };

  ASSERT_TRUE(run_until(all_in_sync));
  team.Start({.ranks = 4}).Wait(machine->wait_scope());
  ASSERT_TRUE(run_until([&] { return status().saved_step >= 5u; })) << status().error;
  cluster.Kill(0, SIGKILL);
  ASSERT_TRUE(run_until([&] { return !all_in_sync(); }));
  cluster.Start(0);
  ASSERT_TRUE(run_until(all_in_sync));
  ASSERT_TRUE(run_until([&] { return status().saved_step >= 20u; })) << status().error;
  cluster.Kill(1, SIGTERM);
  ASSERT_TRUE(run_until([&] { return status().state != TeamStatus::State::kRunning; }));

  const std::string sum = std::to_string(1000 * (40 * 41 / 2));
  EXPECT_EQ(status().results, std::vector(4, sum)) << status().error;
  EXPECT_THAT(EndNodes(cluster), ::testing::IsEmpty());
  if (!HasFailure()) std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace troupe
