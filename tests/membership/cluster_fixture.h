// Helpers for tests of ClusterState: they create clusters and apply commands.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "gtest/gtest.h"
#include "troupe/membership/map/apply.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/plan.h"

namespace troupe {

// The time at which tests of the register begin.
inline const absl::Time kNow = absl::UnixEpoch();

// The types that all nodes host unless a test says otherwise.
inline std::vector<HostedType> Hosted() { return {{77, "Thing"}}; }

inline Founder MakeFounder(const std::string& name, uint64_t nonce) {
  Founder founder;
  founder.name = name;
  founder.nonce = Id128{1, nonce};
  founder.addresses = {name + ":7000"};
  founder.types = Hosted();
  return founder;
}

// Creates a cluster of nodes "a", "b", ... with the boot numbers 1, 2, ... Node i hosts the types
// in hosted[i].
using Types = std::vector<HostedType>;
inline ClusterState ClusterOf(const std::vector<Types>& hosted, uint32_t shards = 12,
                              uint32_t replicas = 3) {
  std::vector<Founder> founders;
  for (size_t i = 0; i < hosted.size(); ++i) {
    founders.push_back(MakeFounder(std::string(1, static_cast<char>('a' + i)), i + 1));
    founders.back().types = hosted[i];
  }
  ClusterConfig config;
  config.shards = shards;
  config.replicas = replicas;
  return Found(Id128{7, 7}, config, founders);
}
// Like ClusterOf(), but all nodes host the same types.
inline ClusterState MakeCluster(size_t nodes, uint32_t shards = 12, uint32_t replicas = 3) {
  return ClusterOf(std::vector<Types>(nodes, Hosted()), shards, replicas);
}

// Applies `command` to `state`. Returns true if `state` has changed. The test fails if the command
// fails.
inline bool Do(ClusterState& state, const Command& command) {
  absl::StatusOr<Applied> applied = Apply(state, command);
  EXPECT_TRUE(applied.ok()) << Describe(command) << ": " << applied.status();
  if (!applied.ok()) return false;
  state = std::move(applied->state);
  return applied->changed;
}

// Short names for the errors with which Apply() refuses commands.
inline constexpr auto kInvalid = absl::StatusCode::kInvalidArgument;
inline constexpr auto kRefused = absl::StatusCode::kFailedPrecondition;

inline absl::StatusCode CodeOf(const ClusterState& state, const Command& command) {
  return Apply(state, command).status().code();
}

inline Join Rejoin(const std::string& node, uint64_t nonce, Boot replaces) {
  Join c;
  c.node = node;
  c.nonce = Id128{1, nonce};
  c.replaces = replaces;
  c.holds_data_lock = true;
  c.addresses = {node + ":7000"};
  c.types = Hosted();
  return c;
}

inline MarkDown MarkDownOf(const ClusterState& state, const std::string& node,
                           MarkDown::Grounds grounds = MarkDown::Grounds::kEvidence) {
  const NodeEntry* entry = state.FindNode(node);
  return {node, entry->boot, entry->readmissions, grounds};
}
inline Readmit ReadmitOf(const ClusterState& state, const std::string& node) {
  const NodeEntry* entry = state.FindNode(node);
  return {node, entry->boot, entry->readmissions};
}
inline AlterIsr AlterOf(const ClusterState& state, ShardId shard, std::vector<ReplicaId> isr) {
  const ShardEntry& entry = state.shards[shard];
  return {shard, entry.primary, entry.epoch, entry.isr_version, std::move(isr)};
}

}  // namespace troupe
