// Tests that a team restarts on a busy machine, and what happens when all nodes restart.
#include <gmock/gmock.h>

#include "team_world.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/service/operator_call.h"

namespace troupe::team_restart_test {

void Work(Rank& me) {
  for (int i = 0; i < 100; ++i) {
    me.Sleep(absl::Milliseconds(20));
  }
}

// One dead node must restart the team of parallel ranks only once, even if the cluster map still
// lists the node for a while. The test pauses the coordinator to delay the new map. With seven
// nodes, the actor that manages the team often has no replica on the dead or the paused node, so it
// keeps running with the outdated map.
TEST(TeamRestart, OneKillCausesOneRestartEvenIfTheMapIsLate) {
  for (const std::string victim : {"b", "c", "d", "e", "f", "g"}) {
    TeamWorld world(Work, {.nodes = {"a", "b", "c", "d", "e", "f", "g"}});
    world.Start({.ranks = 6, .nodes = {"b", "c", "d", "e", "f", "g"}});
    world.cluster.Run(absl::Seconds(1));
    ASSERT_EQ(world.cluster.Coordinator(), "a");
    world.cluster.Pause("a");
    world.cluster.Kill(victim);
    world.cluster.Run(absl::Milliseconds(300));
    world.cluster.Resume("a");
    EXPECT_EQ(world.Wait().restarts, 1) << victim << " died";
  }
}

TEST(TeamRestart, AfterARestartOfAllNodesTeamsRunOnceAnOperatorHasRecovered) {
  TeamWorld world(Work);
  sim::Cluster& cluster = world.cluster;
  world.Run({.ranks = 3});
  for (const auto& name : cluster.names()) cluster.PowerOff(name, SimDiskAfter::kKeep);
  for (const auto& name : cluster.names()) cluster.Restart(name);
  cluster.Run(absl::Seconds(20));
  EXPECT_THAT(world.ErrorOf({.ranks = 3}), ::testing::HasSubstr("troupe recover"));
  cluster.Await(AskNode(ClientAccess(cluster.client("driver")).host(), cluster.AddressOf("a"),
                        "troupe", {OperatorRequest::Kind::kRecoverShards, {}}, absl::Seconds(20)));
  cluster.Run(absl::Seconds(1));
  EXPECT_EQ(world.Run({.ranks = 3}).state, TeamStatus::State::kFinished);
}

}  // namespace troupe::team_restart_test
