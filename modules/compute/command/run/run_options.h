// RunOptions: the command line of `troupe run`.
//
// Pure. Errors: InvalidArgument. The message names the flag, and says what is expected.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "run_machines.h"
#include "troupe/compute/team.h"

namespace troupe {

// Says when `troupe run` kills a node on purpose: as soon as both conditions below hold.
struct PlannedKill {
  absl::Duration after = absl::ZeroDuration();  // Counted from the start of the team.
  std::optional<uint64_t> saved_step = {};  // The team must have saved this step or a later one.
};

// A troupe::Program is started once for each node, and any other program once for each rank.
enum class ProgramRole : uint8_t { kNode, kRank };

struct RunOptions {
  bool help = false;
  std::string program;
  std::optional<ProgramRole> role;
  // 0 ranks means one for each slot. A rank may well wait for hours while another one computes.
  TeamOptions team = {
      .ranks = 0, .wait_limit = absl::Hours(24), .restart_without_checkpoints = false};
  std::vector<std::string> code_files;  // The files of which TeamOptions::build is the hash.
  bool links_mpi = false;               // One of them is an executable that is linked with an MPI.
  bool needs_mpi = false;               // The same, or a script or argument that names mpi4py.
  // Slurm and Kubernetes kill a job 30 seconds after SIGTERM.
  absl::Duration grace = absl::Seconds(25);
  RunMachines machines;  // From --hosts.
  std::string hostfile;
  int ranks_per_machine = 0;  // If not 0, it replaces the slots of each machine.
  std::string directory;      // From --wdir.
  int nodes_here = 0;         // 0 if --nodes-here is not set.
  std::string ssh = "ssh -T -o BatchMode=yes -o ConnectTimeout=5 -o ServerAliveInterval=10";
  std::string certs;
  bool insecure = false;
  int first_port = 0;  // 0 means any port.
  int last_port = 0;
  std::vector<std::string> variables;  // Each is NAME or NAME=VALUE.
  std::vector<std::string> node_flags;
  std::string log_level = "error";
  absl::Duration start_limit = absl::Seconds(10);
  absl::Duration silence_limit = absl::Seconds(20);
  std::vector<PlannedKill> kills;
  bool quiet = false;
};

// `arguments` are the words after "run".
absl::StatusOr<RunOptions> ReadRunOptions(const std::vector<std::string>& arguments);
std::string RunHelp();

}  // namespace troupe
