// TeamState: all that the cluster remembers about a team, and the rules by which that changes.
//
// Plain data and pure functions. Rules: docs/protocol.md P7. Encoding: team.capnp.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/compute/blob.h"
#include "troupe/compute/team.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

struct TeamNode {
  // Equal for nodes that can share memory.
  std::string computer() const;

  std::string name;
  Boot boot = 0;
  std::string address;
  std::string zone = "";
};

// The nodes that can run ranks, according to one version of the cluster map.
struct TeamCandidates {
  static TeamCandidates Of(const ClusterState& map);
  bool Has(Boot boot) const;

  uint64_t map_version = 0;
  std::vector<TeamNode> nodes;
};

// The data that one rank has saved.
struct RankPart {
  uint64_t step = 0;
  Blob blob;
  // Detects messages that were in flight at the checkpoint. It is the sum of the hashes of all
  // messages that the rank had sent, minus the sum for those it had received. If no message was in
  // flight, the balances of all ranks add up to zero.
  uint64_t balance = 0;
};

// What a node reports to the team's actor about one run (epoch) of the team.
struct NodeNews {
  Id128 team;
  uint32_t epoch = 0;
  std::string interruption;  // If not empty: why the ranks must start again.
  TeamCandidates candidates;
  std::string failure;  // If not empty: why the team must fail.
  std::map<uint32_t, RankPart> parts;
  std::map<uint32_t, std::string> results;  // Of the ranks that have finished.
};

struct TeamState {
  // Returns a running team. Errors: InvalidArgument if the options are wrong.
  static absl::StatusOr<TeamState> Start(Id128 id, TeamOptions options, TeamCandidates candidates);

  // Applies the news of a node. Returns true if a new epoch has begun or the team has ended.
  bool Apply(const NodeNews& news);
  void Fail(std::string reason);

  bool running() const { return state == TeamStatus::State::kRunning; }
  std::optional<uint64_t> saved_step() const;
  const TeamNode& NodeOf(size_t rank) const { return nodes[node_of_rank[rank]]; }
  TeamStatus Status() const;

  Id128 id;
  Id128 secret;  // Keys the connections between ranks. Clients never get it.
  TeamOptions options;
  TeamStatus::State state = TeamStatus::State::kUnknown;
  uint32_t epoch = 0;
  uint32_t saved_in_epoch = 0;
  std::optional<uint64_t> restored_step;  // The saved step at the start of this epoch.
  std::string why;                        // The reason of the failure, or else of the last restart.
  TeamCandidates candidates;
  std::vector<TeamNode> nodes;
  std::vector<uint16_t> node_of_rank;  // Indexes into `nodes`.
  // All three maps are keyed by rank. `saved` is the last complete checkpoint: it has the data of
  // all ranks, or is empty. `saving` collects the next checkpoint.
  std::map<uint32_t, RankPart> saved;
  std::map<uint32_t, RankPart> saving;
  std::map<uint32_t, std::string> results;

 private:
  void Restart(const std::string& reason);
  void Place(std::vector<const TeamNode*> wanted);
  void AddParts(const std::map<uint32_t, RankPart>& parts);
  void End(TeamStatus::State end);
};

}  // namespace troupe
