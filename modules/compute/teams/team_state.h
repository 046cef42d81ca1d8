// TeamState: all that the cluster remembers about a team, and the rules by which that changes.
//
// Plain data and pure functions. Rules: docs/protocol.md P7. Encoding: team.capnp.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/compute/blob.h"
#include "troupe/compute/team.h"
#include "troupe/compute/teams/team_fence.h"
#include "troupe/compute/teams/team_watchdog.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

inline constexpr char kWhyNoRestart[] =
    "The program uses no checkpoints, so it was not started again. With --restart-anyway, it would "
    "start from the beginning, over the files that it has written.";

inline constexpr char kWhyNotPrivate[] =
    "MPI does not encrypt its messages, and accepts them from anybody. To run it on several "
    "machines, use a network that only they can reach, such as a VPC or WireGuard, and say so with "
    "--private-network (TeamOptions::private_network).";

absl::Status CheckTeamOptions(const TeamOptions& options);  // Errors: InvalidArgument.

struct TeamNode {
  // The host of the address. The ranks of one machine share memory.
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
  Blob blob;            // None if the part is only in save_dir.
  uint64_t origin = 0;  // Differs for each team and epoch.
};

// An error or a crash of a rank. It may be only the echo of a death, because MPI ends a rank whose
// peer has vanished. So it counts only when all nodes with ranks have said that they are well.
struct RankFault {
  std::string why;
  int exit_code = 1;
  std::optional<uint32_t> crashed_rank = {};  // If set, the team may start again.
};

// Ranks start in kComputing. In the other phases, the node of rank 0 looks for the newest step in
// save_dir, or publishes the output and removes all steps. A team without such work skips them.
enum class TeamPhase : uint8_t { kComputing, kOpening, kClosing };

// After Team::StopAfterNextStep(), the team waits for a step, and then for the disk to have it.
enum class Stopping : uint8_t { kNo, kAwaitsStep, kAwaitsDisk };

// Work of one node in save_dir or the output directory.
struct DiskChore {
  TeamPhase phase;
  std::map<uint32_t, RankPart> parts =
      {};                 // The parts to write, or one of the step that was found.
  std::string note = "";  // What was found, in words. Or why the output is not to be trusted.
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
  Boot node = 0;             // The sender.
  bool uses_mpi = false;
  bool uses_output = false;
  bool may_have_stopped_early = false;  // A rank has finished after a notice.
  std::optional<RankFault> fault = {};
  bool is_well = false;  // It knows of TeamState::fault, and has lost no rank to a death.
  uint32_t fences_seen = 0;
  std::optional<std::string> fence = {};           // Its share of the next fence.
  std::map<uint32_t, std::string> rehearsed = {};  // See TeamState::rehearsed.
};

struct TeamState {
  // Returns a running team. Errors: InvalidArgument if the options are wrong.
  static absl::StatusOr<TeamState> Start(Id128 id, TeamOptions options, TeamCandidates candidates,
                                         absl::Time now);

  // Applies the news of a node. Returns true if an epoch or phase has begun, the team has
  // ended, or it has got notice or a fault.
  bool Apply(const NodeNews& news, absl::Time now);
  void Fail(std::string reason, int code = 1);
  void StopAfterNextStep();

  bool running() const { return state == TeamStatus::State::kRunning; }
  bool rehearses() const { return options.rehearse && !has_rehearsed; }
  std::optional<uint64_t> saved_step() const;
  uint64_t origin() const { return id.lo + epoch; }
  const TeamNode& NodeOf(size_t rank) const { return nodes[node_of_rank[rank]]; }
  std::vector<std::string> Machines() const;  // Those with ranks, by their first rank.
  TeamStatus Status() const;
  std::optional<DiskChore> ChoreOf(Boot node) const;

  Id128 id;
  Id128 secret;  // Keys the names of sockets. Clients never get it.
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
  bool uses_mpi = false;
  bool uses_output = false;
  bool may_have_stopped_early = false;  // If so, the end of this epoch is not that of the team.
  uint32_t finished_epoch = 0;     // In kClosing, a new epoch only gives the work to another node.
  std::optional<RankFault> fault;  // The first of this epoch.
  std::set<uint32_t> well;         // The nodes, as indexes, that have answered it.
  TeamFence fence;
  TeamWatchdog watchdog;
  // The sums of each rank's second step. They are kept when the ranks go back to the first.
  std::map<uint32_t, std::string> rehearsing;
  std::map<uint32_t, std::string> rehearsed;
  bool has_rehearsed = false;

 private:
  void TakeFacts(const NodeNews& news);
  void Decide(const NodeNews& news, absl::Time now);
  void OnAllGoBack(absl::Time now);
  void OnFault(absl::Time now);
  void Watch(absl::Time now);
  std::vector<std::optional<size_t>> PresentNodes() const;
  void Place(const std::vector<std::optional<size_t>>& wanted);
  bool ShouldMove() const;
  bool AddParts(const std::map<uint32_t, RankPart>& parts);
  void OnStepSaved(absl::Time now);
  void OnChoreDone(const DiskChore& chore);
  void OnAllFinished(const NodeNews& news, absl::Time now);
  void OnInterruption(const NodeNews& news, absl::Time now);
  void ForgetSteps();
  void Restart(std::string reason, absl::Time now);
  void End(TeamStatus::State end);
};

}  // namespace troupe
