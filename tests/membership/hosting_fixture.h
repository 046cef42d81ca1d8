// Helpers for tests of hosted types: they add nodes with given types, and repair the cluster.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "cluster_fixture.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {

inline const HostedType kA{1, "Account"}, kB{2, "Branch"};

inline Join Hosting(Join command, Types types) {
  command.types = std::move(types);
  return command;
}
inline Join Joining(const std::string& node, Types types) {
  return Hosting(Rejoin(node, 40 + node[0], 0), std::move(types));
}

// Repairs the cluster: executes the planned repairs, at most `at_once` in each round, until none is
// left. After each round, all learners (replicas that catch up) become in-sync replicas.
inline void Repair(ClusterState& state, size_t at_once = 100) {
  for (int round = 0; round < 100; ++round) {
    const std::vector<Command> plan = PlanRepairs(state, at_once);
    EXPECT_LE(plan.size(), at_once);
    for (const Command& command : plan) EXPECT_TRUE(Do(state, command)) << Describe(command);
    for (ShardId id = 0; id < state.shards.size(); ++id) {
      const ShardEntry& shard = state.shards[id];
      if (!shard.learners.empty()) Do(state, AlterOf(state, id, Union(shard.isr, shard.learners)));
    }
    EXPECT_TRUE(Validate(state).ok()) << Validate(state);
    if (plan.empty()) return;
  }
  ADD_FAILURE() << "the repairs do not end";
}

}  // namespace troupe
