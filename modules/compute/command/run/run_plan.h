// RunPlan: says on which machines `troupe run` starts which processes, and by which commands.
//
// Pure. Errors: InvalidArgument if the options, the hostfile or Slurm's variables are wrong.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "run_executable.h"
#include "run_machines.h"
#include "run_messages.h"
#include "run_options.h"

namespace troupe {

// The launcher's own machine and process.
struct RunSurroundings {
  std::string host_name;
  std::string troupe_path;  // The absolute path of the command `troupe`.
  std::string directory;    // The working directory.
  std::map<std::string, std::string> environment = {};
  std::function<absl::StatusOr<std::string>(const std::string& path)> read_file = nullptr;
  std::function<bool(const std::string& path)> is_link = nullptr;
  std::function<std::optional<Executable>(const std::string& path)> read_executable = nullptr;
};

struct PlannedNode {
  std::string name;
  std::string place;                  // For messages: " on HOST". Empty without named machines.
  std::vector<std::string> keeper;    // The command that starts the node's keeper.
  std::vector<KeeperMessage> orders;  // The first messages to the keeper.
  // The node's command line. It still lacks the cluster, the addresses and the certificates.
  std::vector<std::string> command;
};

struct RunPlan {
  RunMachines machines;  // If the user names none, this machine is the only one.
  std::vector<size_t> machine_of_node;
  std::vector<PlannedNode> nodes;
  bool on_loopback = false;  // True if no other machine can reach the nodes.
};

absl::StatusOr<RunPlan> PlanRun(const RunOptions& options, const RunSurroundings& here);
// Places the ranks. `cores` has, for each node, the number of cores of its machine.
absl::StatusOr<TeamOptions> PlanTeam(const RunOptions& options, const RunPlan& plan,
                                     const std::vector<int>& cores);

}  // namespace troupe
