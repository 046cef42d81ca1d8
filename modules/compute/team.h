// Preview: the module compute may change its API in a later release.
//
// Team: starts the ranks of a parallel program in the cluster, and waits for their results.
//
//   troupe::Team team(client, "plate-7");
//   co_await team.Start({.function = "heat", .ranks = 8});
//   troupe::TeamStatus end = co_await team.Wait();
//
// A Team is only a handle. The team itself is an actor, so it goes on if this client ends, and any
// client can find it by its name. The function must be registered with Program::Team() (program.h).
// See modules/compute/docs/teams.md.
//
// Threads: use a Team only on the event loop of its client.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/runtime/task.h"

namespace troupe {

class Client;

inline constexpr int kRanksMax = 1024;
inline constexpr size_t kRankResultBytesMax = 4096;
inline constexpr int kStoppedExitCode = 143;  // As after SIGTERM.

// One machine, and how many ranks it has room for.
struct TeamSlots {
  std::vector<std::string> nodes;  // The names of the machine's nodes. They need not be up.
  int count = 1;
};

struct TeamOptions {
  // The name of the function. If empty, the function that the program has registered first.
  std::string function = "";
  int ranks = 1;
  std::vector<std::string> arguments = {};  // For Rank::arguments(). At most 64 KiB in all.
  // The name of the node on which each rank starts. If empty, the machines get ranks in proportion
  // to their slots, and neighbouring ranks share a node.
  std::vector<std::string> nodes = {};
  // A rank fails if it waits this long for the other ranks to save a step.
  absl::Duration wait_limit = absl::Minutes(10);
  // The team fails if it has to start again more often than this without progress: a saved step, or
  // a run of over a minute that was longer than all earlier ones together.
  int restarts_max = 32;
  // If false, a team that has never asked for a saved step fails instead of starting again. That
  // suits a program that would write its output twice.
  bool restart_without_checkpoints = true;
  // On how many nodes the data of a saved step is stored: 2 or 3. With 3 replicas and five nodes,
  // the team survives two deaths at once. 0 means 3 if the cluster has five nodes, and else 2.
  int replicas = 0;
  // The ranks of a node that is gone go to the machines with the fewest ranks per slot. When there
  // is room again, they leave an overfull machine after the next saved step. A node that is not
  // listed gets ranks only if no listed node is up. If empty, all nodes count alike, and ranks
  // leave only nodes that are gone.
  std::vector<TeamSlots> slots = {};
  // If not empty, saved steps are also written to this directory, where they outlive the cluster. A
  // team that finishes with exit code 0 removes its steps. The ranks never wait for the disk: a
  // slow one skips steps. It needs room for three. All nodes must see the directory, within their
  // shared-dirs.
  std::string save_dir = "";
  // If true, the team goes on from the newest step that an earlier run has left in save_dir. That
  // run must have had the same function, arguments, number of ranks and `build`. If false, such
  // steps fail the team, so that neither they nor their results are used by mistake.
  bool resume = false;
  // Any number that changes with the program's code. `troupe run` passes a hash of the executable.
  uint64_t build = 0;
  // Teams with the same number are attempts at one run, and so share its steps without `resume`.
  // With 0, the team is a run of its own.
  uint64_t run = 0;
  // The directory for the ranks' output files, which is part of each checkpoint. All nodes must see
  // it, within their shared-dirs. If empty, it is the nodes' working directory, and is used only if
  // a rank asks for it (troupe_checkpoints.h).
  std::string output_dir = "";
  // Patterns, as for a shell, of the output files that a replay need not repeat.
  std::vector<std::string> may_differ = {};
  // If true, the ranks go back from their second checkpoint to the first, and the team fails unless
  // they then reach the same memory and files again. After that, the team starts afresh.
  bool rehearse = false;
  // MPI does not encrypt. So ranks on several machines may use it only if this says that nobody
  // else can reach their network.
  bool private_network = false;
  // If true, MPI adds in an order that does not depend on where the ranks are, so that a restart
  // gives the same bits. With MPICH, reductions of large arrays may then be slower.
  bool fixed_sums = true;
  // A team with checkpoints starts again if it saves no step for this long, and fails at the fourth
  // time in a row. Zero means ten times the slowest step so far, and at least 10 minutes; 24 hours
  // until two steps are saved; and four times as long after each such restart.
  absl::Duration hang_limit = absl::ZeroDuration();
};

struct TeamStatus {
  enum class State : uint8_t { kUnknown, kRunning, kFinished, kFailed };
  State state = State::kUnknown;  // kUnknown if no team of this name was started.
  int restarts = 0;
  std::optional<uint64_t> saved_step;  // The newest step that all ranks have saved.
  std::vector<std::string> nodes;      // The node of each rank.
  std::vector<std::string> results;    // If finished: the result of each rank (Rank::SetResult()).
  std::string error;                   // If failed: why.
  // The saved step from which the newest restart has begun. Nothing if it began without one.
  std::optional<uint64_t> restored_step;
  // Unless the team has failed: the reason for the newest restart, and what save_dir had.
  std::string restart_reason;
  std::string warning;  // The newest trouble that has not stopped the team, such as a full disk.
  // If failed: that of the rank at fault, or else 1. If finished: the highest of all ranks.
  int exit_code = 0;
  bool uses_checkpoints = false;  // True once a rank has asked for its saved step.
  bool uses_mpi = false;          // True once a rank has called MPI_Init().
  bool uses_output = false;       // True once the output directory is in use.
  bool has_rehearsed = false;     // True once the rehearsal has passed.
};

class Team {
 public:
  // `client` must outlive this object and its tasks. Sends nothing.
  Team(Client& client, std::string name) : client_(&client), name_(std::move(name)) {}

  // Starts the ranks. Rejects with FAILED if the options are wrong, or if a team of this name is
  // still running. Replaces a team of this name that has ended.
  Task<void> Start(TeamOptions options) const;
  Task<TeamStatus> Status() const;
  // Waits until all ranks have finished, however long that takes. Rejects with FAILED if the team
  // fails or is unknown, and like any call if the cluster does not answer.
  Task<TeamStatus> Wait() const;
  // Stops the ranks. The team then counts as failed. Does nothing if the team is not running.
  Task<void> Cancel() const;
  // Asks the ranks to save (MPIX_Should_save()), and returns. When the next saved step is
  // in save_dir, the team stops, and counts as failed with kStoppedExitCode.
  Task<void> StopAfterNextStep() const;

 private:
  Client* client_;
  std::string name_;
};

}  // namespace troupe
