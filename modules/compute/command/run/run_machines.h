// Reads the lists of machines for `troupe run`, and spreads nodes and ranks over the machines.
//
// Pure. Errors: InvalidArgument. The message names the wrong text, and says what is expected.
// Sources: the section "Hostfiles" of Open MPI's manual, and the manual page srun(1) of Slurm.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// Each machine costs the launcher a process, a thread and three file descriptors.
inline constexpr size_t kRunMachinesMax = 256;
inline constexpr size_t kRunNodesMin = 3;  // A smaller cluster cannot survive the death of a node.

struct RunMachine {
  std::string name;
  std::string user = "";  // For ssh. Empty if ssh chooses the user.
  int slots = 1;      // The number of ranks that the machine has room for. 0 means one per core.
  int slots_max = 0;  // The most ranks that start on the machine. 0 means no limit.
  int ssh_port = 0;   // 0 if ssh chooses the port.
  friend bool operator==(const RunMachine&, const RunMachine&) = default;
};
using RunMachines = std::vector<RunMachine>;

// Reads a list such as "a:4,me@b,[::1]:2", and appends it to `machines`. The slots of a repeated
// machine add up.
absl::StatusOr<RunMachines> ParseMachineList(std::string_view text, RunMachines machines = {});
// Reads lines such as "me@a slots=4 max_slots=8 # comment" (Open MPI), "a:4" (MPICH) or
// "a 4 QUEUE CORES" (Grid Engine). `path` is only for error messages.
absl::StatusOr<RunMachines> ParseHostfile(std::string_view text, const std::string& path);
// Reads the values of SLURM_JOB_NODELIST, such as "n[01-03,7],gpu", and of SLURM_TASKS_PER_NODE,
// such as "2(x4),1". If `tasks_per_node` is empty, each machine has one slot.
absl::StatusOr<RunMachines> ParseSlurmMachines(std::string_view node_list,
                                               std::string_view tasks_per_node);

// Returns true for "localhost" and for loopback addresses.
bool IsLoopbackMachine(const RunMachine& machine);

// Assigns nodes to machines: element i of the result is the index of the machine of node i. Each
// machine gets one node, and the first machines get further nodes until there are `nodes_min`.
// The nodes of one machine have consecutive indices.
std::vector<size_t> PlaceNodes(size_t machines, size_t nodes_min);
// Assigns ranks to nodes: element i of the result is the index of the node of rank i. `nodes` is
// the result of PlaceNodes(). Ranks fill the slots of one machine after the other, and any further
// ranks are spread evenly over the machines. The nodes of a machine share its ranks evenly. If
// `ranks` is 0, each slot gets a rank. Every machine must have at least one slot.
absl::StatusOr<std::vector<size_t>> PlaceRanks(const RunMachines& machines,
                                               const std::vector<size_t>& nodes, int ranks);

// Chooses the address at which a node listens. Returns the first address of `wanted` that is in
// `ours`, or else the first of `ours`, or else the loopback address.
std::string ChooseNodeAddress(const std::vector<std::string>& ours,
                              const std::vector<std::string>& wanted);

}  // namespace troupe
