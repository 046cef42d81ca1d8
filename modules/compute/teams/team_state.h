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

inline constexpr char kWhyNoRestart[] =
    "The program uses no checkpoints, so it was not started again. With --restart-anyway, it would "
    "start from the beginning, over the files that it has written.";

absl::Status CheckTeamOptions(const TeamOptions& options);  // Errors: InvalidArgument.

struct TeamNode {
  // Equal for nodes that can share memory.
  std::string machine() const;

  std::string name;
  Boot boot = 0;
  std::string address;
  std::string zone = "";
};

// The nodes that can run ranks, according to one version of the cluster map.
struct TeamCandidates {
  static TeamCandidates Of(const ClusterState& map);

  uint64_t map_version = 0;
  std::vector<TeamNode> nodes;
};

// The data that one rank has saved.
struct RankPart {
  uint64_t step = 0;
  Blob blob;  // None if the part is only in save_dir.
  // Detects messages that were in flight at the checkpoint. It is the sum of the hashes of all
  // messages that the rank had sent, minus the sum for those it had received. If no message was in
  // flight, the balances of all ranks add up to zero.
  uint64_t balance = 0;
  uint64_t origin = 0;  // Differs for each team and epoch.
};

// Ranks start in kComputing. Only a team with a save_dir has the other phases, in which the node of
// rank 0 looks for the newest step there, or removes all steps.
enum class TeamPhase : uint8_t { kComputing, kOpening, kClosing };

// After Team::StopAfterNextStep(), the team waits for a step, and then for the disk to have it.
enum class Stopping : uint8_t { kNo, kAwaitsStep, kAwaitsDisk };

// Work of one node in save_dir.
struct DiskChore {
  TeamPhase phase;
  std::map<uint32_t, RankPart> parts =
      {};                 // The parts to write, or one of the step that was found.
  std::string note = "";  // What was found, in words.
  uint64_t run = 0;       // The run that the team goes on with (TeamOptions::run).
};

// What a node reports to the team's actor about one run (epoch) of the team.
struct NodeNews {
  Id128 team = {};
  uint32_t epoch = 0;
  std::string interruption = "";  // If not empty: why the ranks must start again.
  TeamCandidates candidates = {};
  std::string failure = "";  // If not empty: why the team must fail.
  std::map<uint32_t, RankPart> parts = {};
  std::map<uint32_t, std::string> results = {};  // Of the ranks that have finished.
  int exit_code = 0;  // Of the failure or crash, or else the highest of the finished ranks.
  std::optional<uint32_t> crashed_rank = {};  // The cause of the interruption, if it is a crash.
  bool step_is_lost = false;                  // Another cause.
  std::string warning = "";
  std::optional<DiskChore> done = {};  // Also if it has failed.
  std::string absence = "";
  bool uses_checkpoints = false;
  bool node_leaves = false;  // A node with ranks drains, as after SIGTERM.
};

struct TeamState {
  // Returns a running team. Errors: InvalidArgument if the options are wrong.
  static absl::StatusOr<TeamState> Start(Id128 id, TeamOptions options, TeamCandidates candidates,
                                         absl::Time now);

  // Applies the news of a node. Returns true if an epoch or phase has begun, the team has
  // ended, or it has got notice.
  bool Apply(const NodeNews& news, absl::Time now);
  void Fail(std::string reason, int code = 1);
  void StopAfterNextStep();

  bool running() const { return state == TeamStatus::State::kRunning; }
  std::optional<uint64_t> saved_step() const;
  uint64_t origin() const { return id.lo + epoch; }
  const TeamNode& NodeOf(size_t rank) const { return nodes[node_of_rank[rank]]; }
  TeamStatus Status() const;
  std::optional<DiskChore> ChoreOf(Boot node) const;

  Id128 id;
  Id128 secret;  // Keys the connections between ranks. Clients never get it.
  TeamOptions options;
  TeamStatus::State state = TeamStatus::State::kUnknown;
  uint32_t epoch = 0;
  TeamPhase phase = TeamPhase::kComputing;
  absl::Time began;
  absl::Time epoch_began;
  uint32_t setbacks = 0;  // The restarts that count against restarts_max.
  uint32_t returns = 0;   // The planned restarts.
  bool uses_checkpoints = false;
  bool has_notice = false;  // The ranks should save soon, because a node leaves or the team stops.
  Stopping stopping = Stopping::kNo;
  std::vector<uint16_t> crashed;  // The ranks that have crashed since the last saved step.
  int exit_code = 0;
  std::string warning;
  // Tells of a rank that has ended without joining this epoch. An error only if another one joins.
  std::string absence;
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
  std::map<uint32_t, RankPart> unwritten;  // Of the step that is on its way to save_dir.
  bool saved_awaits_disk = false;          // True if `saved` is to follow that step.

 private:
  std::vector<std::optional<size_t>> PresentNodes() const;
  void Place(const std::vector<std::optional<size_t>>& wanted);
  bool ShouldMove() const;
  bool AddParts(const std::map<uint32_t, RankPart>& parts);
  void OnStepSaved(absl::Time now);
  void OnChoreDone(const DiskChore& chore);
  void OnAllFinished(const NodeNews& news);
  void OnInterruption(const NodeNews& news, absl::Time now);
  void Restart(std::string reason, absl::Time now);
  void End(TeamStatus::State end);
};

}  // namespace troupe
