#include "run_plan.h"

#include <algorithm>
#include <climits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "run_keeper.h"
#include "run_node.h"
#include "troupe/compute/teams/team_state.h"
#include "troupe/runtime/shell_word.h"

namespace troupe {
namespace {

// These set the number of shards for `troupe run`. A parallel program needs few actors, and with
// few shards the cluster starts and recovers sooner.
constexpr size_t kRunShardsMin = 16;
constexpr size_t kRunShardsPerNode = 4;

enum class Starter : uint8_t { kNone, kSsh, kSrun };

std::string VariableOf(const RunSurroundings& here, const std::string& name) {
  const auto found = here.environment.find(name);
  return found == here.environment.end() ? "" : found->second;
}

Starter ChooseStarter(const RunOptions& options, const RunSurroundings& here) {
  if (!options.machines.empty() || !options.hostfile.empty()) return Starter::kSsh;
  const bool slurm = options.nodes_here == 0 && !VariableOf(here, "SLURM_JOB_NODELIST").empty();
  return slurm ? Starter::kSrun : Starter::kNone;
}

absl::StatusOr<RunMachines> ChooseMachines(const RunOptions& options, const RunSurroundings& here,
                                           Starter starter, size_t nodes_min) {
  if (starter == Starter::kNone) {
    const int slots = options.role == ProgramRole::kRank ? 0 : static_cast<int>(nodes_min);
    return RunMachines{{"localhost", "", slots}};
  }
  if (starter == Starter::kSrun) {
    return ParseSlurmMachines(VariableOf(here, "SLURM_JOB_NODELIST"),
                              VariableOf(here, "SLURM_TASKS_PER_NODE"));
  }
  if (!options.machines.empty()) return options.machines;
  const auto text = here.read_file(options.hostfile);
  if (!text.ok()) return absl::InvalidArgumentError(text.status().message());
  return ParseHostfile(*text, options.hostfile);
}

std::string SshDestination(const RunMachine& machine) {
  const std::string user = machine.user.empty() ? "" : machine.user + "@";
  if (machine.ssh_port == 0) return user + machine.name;
  return absl::StrCat("ssh://", user, machine.name, ":", machine.ssh_port);
}

std::vector<std::string> KeeperCommand(const RunOptions& options, const RunSurroundings& here,
                                       Starter starter, const RunMachine& machine) {
  const bool own =
      SshDestination(machine) == "localhost" || SshDestination(machine) == here.host_name;
  if (starter == Starter::kNone || (starter == Starter::kSsh && own)) {
    return {here.troupe_path, kKeeperCommand};
  }
  // If the other machine has no troupe at the same path, it may have one in its PATH.
  const std::string script = absl::StrCat("test -x \"$0\" && exec \"$0\" ", kKeeperCommand,
                                          "; exec troupe ", kKeeperCommand);
  if (starter == Starter::kSrun) {
    // Each node is a job step of its own, so that it can start again. With --overlap and --whole,
    // the steps on a machine share all CPUs that the job has there.
    return {"srun",
            "--nodes=1",
            "--ntasks=1",
            "--ntasks-per-node=1",
            "--nodelist=" + machine.name,
            "--no-kill",
            "--kill-on-bad-exit=0",
            "--overlap",
            "--whole",
            "--cpu-bind=none",
            "--mpi=none",
            "/bin/sh",
            "-c",
            script,
            here.troupe_path};
  }
  // The user's login shell on the machine runs the last argument. That shell may be of any kind,
  // so the argument does nothing but start sh.
  return {"/bin/sh",
          "-c",
          absl::StrCat(options.ssh, " \"$@\""),
          "sh",
          SshDestination(machine),
          absl::StrCat("exec /bin/sh -c ", QuoteForShell(script), " ",
                       QuoteForShell(here.troupe_path))};
}

absl::StatusOr<std::vector<KeeperMessage>> VariableOrders(const RunOptions& options,
                                                          const RunSurroundings& here) {
  std::vector<KeeperMessage> orders;
  for (const std::string& variable : options.variables) {
    const size_t equals = variable.find('=');
    const std::string name = variable.substr(0, equals);
    if (equals == variable.npos && !here.environment.contains(name)) {
      return absl::InvalidArgumentError(absl::StrCat("--env: ", name, " is not set here"));
    }
    orders.push_back(
        {KeeperMessage::kVariable,
         {name, equals == variable.npos ? VariableOf(here, name) : variable.substr(equals + 1)}});
  }
  if (options.role == ProgramRole::kRank) {
    KeeperMessage command{KeeperMessage::kStart, options.team.arguments};
    command.fields.insert(command.fields.begin(), options.program);
    orders.push_back({KeeperMessage::kVariable, {kRankCommandVariable, command.Encode()}});
  }
  return orders;
}

// The nodes share the directories for saved steps and output. Those of a troupe::Program also share
// the working directory, and each argument that may be a path to another place.
std::vector<std::string> SharedDirsFlags(const RunOptions& options, const RunSurroundings& here) {
  std::vector<std::string> flags;
  if (!options.team.save_dir.empty()) flags.push_back("--shared-dirs=" + options.team.save_dir);
  if (!options.team.output_dir.empty()) flags.push_back("--shared-dirs=" + options.team.output_dir);
  if (options.role == ProgramRole::kRank) return flags;
  flags.push_back("--shared-dirs=.");
  for (std::string path : options.team.arguments) {
    if (path.starts_with('-')) path.erase(0, path.find('=') + 1);
    if (path.size() >= PATH_MAX || path.find(',') != path.npos) continue;
    if (path.find('/') != path.npos || path == ".." || (here.is_link && here.is_link(path))) {
      flags.push_back("--shared-dirs=" + path);
    }
  }
  return flags;
}

std::vector<std::string> NodeCommand(const RunOptions& options, const RunPlan& plan, size_t node) {
  const size_t shards = std::max(kRunShardsMin, kRunShardsPerNode * plan.machine_of_node.size());
  std::vector<std::string> command = {options.program, absl::StrCat("--name=n", node + 1),
                                      absl::StrCat("--shards=", shards), "--workers=1",
                                      "--log-level=" + options.log_level};
  if (options.role == ProgramRole::kRank) {
    command.front() = kRunNodeCommand;
    command.insert(command.begin(), "");
  }
  // With a zone for each machine, the replicas of a shard go to different machines.
  if (plan.machines.size() > 1)
    command.push_back(absl::StrCat("--zone=host", plan.machine_of_node[node] + 1));
  if (options.insecure) command.push_back("--insecure");
  command.insert(command.end(), options.node_flags.begin(), options.node_flags.end());
  return command;
}

}  // namespace

absl::StatusOr<RunPlan> PlanRun(const RunOptions& options, const RunSurroundings& here) {
  const Starter starter = ChooseStarter(options, here);
  // A run that keeps N replicas of its data should survive the death of N - 1 nodes. A majority of
  // the nodes must remain, so it needs 2N - 1 nodes: three for two replicas, and two more for each
  // further replica.
  const size_t nodes_min = options.nodes_here != 0
                               ? static_cast<size_t>(options.nodes_here)
                               : kRunNodesMin + 2 * static_cast<size_t>(options.team.replicas == 3);
  auto machines = ChooseMachines(options, here, starter, nodes_min);
  if (!machines.ok()) return machines.status();
  for (RunMachine& machine : *machines) {
    if (options.ranks_per_machine != 0) machine.slots = options.ranks_per_machine;
  }
  const auto variables = VariableOrders(options, here);
  if (!variables.ok()) return variables.status();
  const std::vector<std::string> shared = SharedDirsFlags(options, here);
  RunPlan plan{*machines,
               PlaceNodes(machines->size(), nodes_min),
               {},
               std::ranges::all_of(*machines, IsLoopbackMachine)};
  if (options.needs_mpi && machines->size() > 1 && !plan.on_loopback &&
      !options.team.private_network) {
    return absl::InvalidArgumentError(kWhyNotPrivate);
  }
  for (size_t i = 0; i < plan.machine_of_node.size(); ++i) {
    const RunMachine& machine = plan.machines[plan.machine_of_node[i]];
    PlannedNode node{
        absl::StrCat("n", i + 1), starter == Starter::kNone ? "" : " on " + machine.name,
        KeeperCommand(options, here, starter, machine), *variables, NodeCommand(options, plan, i)};
    node.command.insert(node.command.end(), shared.begin(), shared.end());
    if (options.needs_mpi) node.orders.push_back({KeeperMessage::kMpi});
    node.orders.push_back({KeeperMessage::kPrepare,
                           {plan.on_loopback ? "" : machine.name, here.directory,
                            absl::StrCat(options.first_port), absl::StrCat(options.last_port)}});
    plan.nodes.push_back(std::move(node));
  }
  return plan;
}

absl::StatusOr<TeamOptions> PlanTeam(const RunOptions& options, const RunPlan& plan,
                                     const std::vector<int>& cores) {
  TeamOptions team = options.team;
  // The arguments tell the saved steps of this command from those of another.
  if (options.role == ProgramRole::kRank) {
    team.arguments.insert(team.arguments.begin(),
                          options.program.substr(options.program.rfind('/') + 1));
  }
  RunMachines machines = plan.machines;
  team.slots.resize(machines.size());
  for (size_t i = 0; i < plan.nodes.size(); ++i) {
    const size_t machine = plan.machine_of_node[i];
    int& slots = machines[machine].slots;
    if (slots == 0) slots = std::clamp(cores[i], 1, kRanksMax);
    team.slots[machine].nodes.push_back(plan.nodes[i].name);
    team.slots[machine].count = slots;
  }
  const auto placed = PlaceRanks(machines, plan.machine_of_node, team.ranks);
  if (!placed.ok()) return placed.status();
  team.ranks = static_cast<int>(placed->size());
  std::vector<int> ranks(machines.size());
  for (const size_t node : *placed) {
    team.nodes.push_back(plan.nodes[node].name);
    // No machine counts as overfull with the ranks that it gets at first.
    const size_t machine = plan.machine_of_node[node];
    team.slots[machine].count = std::max(team.slots[machine].count, ++ranks[machine]);
  }
  return team;
}

}  // namespace troupe
