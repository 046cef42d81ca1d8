#include "run_options.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "run_mpirun_flags.h"
#include "troupe/actors/names/setting_values.h"
#include "troupe/runtime/flags.h"

namespace troupe {
namespace {

constexpr int kNodesHereMax = 64;
constexpr const char* kRunUsage = R"(usage: troupe run [-n RANKS] [FLAG]... PROGRAM [ARGUMENT]...

Runs the ranks of PROGRAM, which is a program of MPICH or Open MPI, a troupe::Program or any command,
with a node on each machine. If a rank or a node dies, a program with checkpoints goes on from its
last saved step. The machines come from --hosts, --hostfile, or a Slurm allocation. Otherwise three
nodes run here. This command is a preview: it may change within 1.x.

)";
constexpr const char* kRunExitCodes = R"(
The common flags of mpirun work, too. Those that only tune, such as --bind-to, are ignored.

The exit code is that of the rank at fault, or of MPI_Abort(). Otherwise: 0 the team has finished;
1 it has failed or could not start; 2 the command line or the list of machines is not valid;
143 SIGTERM has stopped it.
)";

bool ReadTime(const std::string& text, absl::Duration& time) {
  return absl::ParseDuration(text, &time) && time >= absl::ZeroDuration();
}

void AddTeamFlags(Flags& flags, TeamOptions& team) {
  flags.Add(
      {"ranks", "N", "", absl::StrCat("a number from 1 to ", kRanksMax),
       "The number of ranks. -n is short for it. The default is one rank for each slot. If no "
       "machines are named, a slot is a core, or a node of a troupe::Program."},
      [&team](const std::string& value) {
        return CountWithin(value, 1, kRanksMax) && absl::SimpleAtoi(value, &team.ranks);
      });
  flags.Text("team", "FUNCTION", team.function,
             "The function that the ranks run. The default is the program's first function.");
  flags.Add({"replicas", "N", "", "2 or 3",
             "On how many nodes a saved step is stored. With 3, the run has at least five nodes, "
             "and survives two deaths at the same moment. The default is 3 if it has five anyway."},
            [&team](const std::string& value) {
              return CountWithin(value, 2, 3) && absl::SimpleAtoi(value, &team.replicas);
            });
  flags.Add({"save-dir", "DIR", "", "a path without a comma",
             "Also writes saved steps to this directory, which all machines must share, so that "
             "they outlive the run."},
            [&team](const std::string& value) {
              team.save_dir = value;
              return !value.empty() && value.find(',') == value.npos;
            });
  flags.Switch("resume", team.resume,
               "Goes on from the newest step in --save-dir, if there is one. The executable, its "
               "arguments and the number of ranks must be the same. Input files are not checked. "
               "If that run has finished, does nothing.");
  flags.Switch(
      "restart-anyway", team.restart_without_checkpoints,
      "After a death, also starts a program without checkpoints again, from the beginning. It then "
      "meets its own half-written files, and what it appends appears twice.");
  flags.Number("restarts-max", team.restarts_max, {0, 1000},
               "How often the team may start again without saving a step.");
  flags.Add({"wait-limit", "DURATION", absl::FormatDuration(team.wait_limit), "a time such as 30s",
             "How long a rank may wait for the others to save a step."},
            [&team](const std::string& value) { return ReadTime(value, team.wait_limit); });
  flags.Add({"hang-limit", "DURATION", "", "a time such as 30m",
             "A program with checkpoints starts again if it saves no step for so long. The default "
             "is ten times its slowest step, and at least 10m."},
            [&team](const std::string& value) {
              return ReadTime(value, team.hang_limit) && team.hang_limit >= absl::Seconds(1);
            });
}

void AddOutputFlags(Flags& flags, TeamOptions& team) {
  flags.Add({"output", "DIR", "", "a path without a comma",
             "The output directory, which is part of each checkpoint, and which all machines must "
             "share. The ranks write below it, where MPIX_Output_directory() and $TROUPE_OUTPUT "
             "say, and their files move to DIR at the end. The default is the working directory."},
            [&team](const std::string& value) {
              team.output_dir = value;
              return !value.empty() && value.find(',') == value.npos;
            });
  flags.Add(
      {"may-differ", "PATTERN", "", "a pattern such as '*.log'",
       "Output files that a replay need not repeat, such as logs with times. May be repeated."},
      [&team](const std::string& value) {
        team.may_differ.push_back(value);
        return !value.empty();
      });
  flags.Switch(
      "rehearse", team.rehearse,
      "Goes back from the second checkpoint to the first, and fails unless the program then "
      "reaches the same memory and files again. That finds a variable that is not protected.");
}

void AddMachineFlags(Flags& flags, RunOptions& options) {
  flags.Add({"hosts", "HOST:SLOTS,...", "", "",
             "Starts the nodes on these machines, by ssh. An entry may be USER@HOST. Without "
             ":SLOTS, it has room for one rank. May be repeated."},
            [&options](const std::string& value) {
              auto machines = ParseMachineList(value, options.machines);
              if (machines.ok()) options.machines = *machines;
              return machines.status();
            });
  flags.Text("hostfile", "FILE", options.hostfile,
             "Like --hosts, but reads the machines from lines such as HOST:4 or HOST slots=4.");
  flags.Number("ppn", options.ranks_per_machine, {0, kRanksMax},
               "Gives each machine so many slots. With 0, the list of machines decides.");
  flags.Text("wdir", "DIR", options.directory, "The working directory of the ranks.");
  flags.Add({"nodes-here", "N", "", absl::StrCat("a number from 1 to ", kNodesHereMax),
             "Starts so many nodes on this machine, even within a Slurm allocation."},
            [&options](const std::string& value) {
              return CountWithin(value, 1, kNodesHereMax) &&
                     absl::SimpleAtoi(value, &options.nodes_here);
            });
  flags.Text("ssh", "COMMAND", options.ssh,
             "A shell command that gets a host name and a command line, and runs the line there.");
}

void AddNetworkFlags(Flags& flags, RunOptions& options) {
  flags.Switch("private-network", options.team.private_network,
               "Declares that only trusted machines can reach the network. An MPI program needs it "
               "to run on several machines, because MPI does not encrypt.");
  flags.Text("certs", "DIR", options.certs,
             "Uses the certificates that `troupe certs DIR` has made. By default, nodes on other "
             "machines get new certificates for this run.");
  flags.Switch("insecure", options.insecure,
               "Uses no certificates. That is faster, but everybody in the network can control the "
               "nodes.");
  flags.Add({"ports", "FIRST-LAST", "", "two ports such as 7100-7199",
             "The nodes use only these ports, for TCP and UDP. The default is any free port."},
            [&options](const std::string& value) {
              const std::vector<std::string> ends = absl::StrSplit(value, '-');
              return ends.size() == 2 && absl::SimpleAtoi(ends[0], &options.first_port) &&
                     absl::SimpleAtoi(ends[1], &options.last_port) && options.first_port >= 1 &&
                     options.first_port <= options.last_port && options.last_port <= 65535;
            });
}

void AddNodeFlags(Flags& flags, RunOptions& options) {
  flags.Add({"as", "ROLE", "", "node or rank",
             "Starts PROGRAM as each node or as each rank, without a look at its file. A script "
             "that starts a troupe::Program needs --as node."},
            [&options](const std::string& value) {
              options.role = value == "node" ? ProgramRole::kNode : ProgramRole::kRank;
              return value == "node" || value == "rank";
            });
  flags.Add({"env", "NAME[=VALUE]", "", "the name of a variable",
             "Sets a variable in the environment of the nodes, by default to its value here. -x is "
             "short for it. May be repeated."},
            [&options](const std::string& value) {
              options.variables.push_back(value);
              return IsName(value.substr(0, value.find('=')));
            });
  flags.Add({"node-flag", "FLAG", "", "a flag such as --workers=4",
             "Passes a setting to all nodes. May be repeated."},
            [&options](const std::string& value) {
              options.node_flags.push_back(value);
              return value.starts_with("--");
            });
  flags.Add({"log-level", "LEVEL", options.log_level, "debug, info, warning or error",
             "The nodes log messages of this level and of more important levels."},
            [&options](const std::string& value) {
              options.log_level = value;
              return value == "debug" || value == "info" || value == "warning" || value == "error";
            });
  flags.Add(
      {"start-limit", "DURATION", absl::FormatDuration(options.start_limit), "a time such as 30s",
       "How long a machine may take to answer, a node to listen, and the cluster to form."},
      [&options](const std::string& value) { return ReadTime(value, options.start_limit); });
  flags.Add({"silence-limit", "DURATION", absl::FormatDuration(options.silence_limit),
             "a time of at least 3s",
             "If the cluster does not answer for so long, all nodes start again."},
            [&options](const std::string& value) {
              return ReadTime(value, options.silence_limit) &&
                     options.silence_limit >= absl::Seconds(3);
            });
}

void AddKillFlags(Flags& flags, std::vector<PlannedKill>& kills) {
  flags.Add(
      {"kill-after", "DURATION", "", "a time such as 500ms",
       "Sends SIGKILL to a node that has ranks, so long after the team has started. May be "
       "repeated."},
      [&kills](const std::string& value) { return ReadTime(value, kills.emplace_back().after); });
  flags.Add({"kill-after-step", "STEP", "", "the number of a step",
             "Like --kill-after, but when the team has saved this step or a later one."},
            [&kills](const std::string& value) {
              return absl::SimpleAtoi(value, &kills.emplace_back().saved_step.emplace());
            });
}

Flags RunFlags(RunOptions& options) {
  Flags flags;
  AddTeamFlags(flags, options.team);
  AddOutputFlags(flags, options.team);
  AddMachineFlags(flags, options);
  AddNetworkFlags(flags, options);
  AddNodeFlags(flags, options);
  AddKillFlags(flags, options.kills);
  flags.Add({"grace", "DURATION", absl::FormatDuration(options.grace), "a time such as 2m",
             "After SIGTERM, how long the run waits for its next step to be in --save-dir."},
            [&options](const std::string& value) { return ReadTime(value, options.grace); });
  flags.Switch("quiet", options.quiet, "Reports only deaths, restarts and errors.");
  return flags;
}

std::string TakeWord(std::deque<std::string>& words) {
  std::string word = std::move(words.front());
  words.pop_front();
  return word;
}

absl::Status CheckRunOptions(const RunOptions& options) {
  if (options.program.empty()) {
    return absl::InvalidArgumentError("run: expected a program, as in `troupe run -n 4 ./heat`");
  }
  if (options.nodes_here != 0 && (!options.machines.empty() || !options.hostfile.empty())) {
    return absl::InvalidArgumentError("--nodes-here does not go with --hosts or --hostfile");
  }
  if (options.team.resume && options.team.save_dir.empty()) {
    return absl::InvalidArgumentError("--resume needs --save-dir");
  }
  if (options.insecure && !options.certs.empty()) {
    return absl::InvalidArgumentError("--insecure does not go with --certs");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<RunOptions> ReadRunOptions(const std::vector<std::string>& arguments) {
  RunOptions options;
  const Flags flags = RunFlags(options);
  std::vector<std::string> own;  // The arguments before the program.
  std::deque<std::string> words(arguments.begin(), arguments.end());
  while (true) {
    if (absl::Status known = TranslateMpirunFlag(words); !known.ok()) return known;
    if (words.empty() || !words.front().starts_with('-')) break;
    const std::string flag = TakeWord(words);
    if (flag == "--") break;
    options.help = AsksForHelp({flag});
    if (options.help) return options;
    own.push_back(flag);
    const bool complete = flag.find('=') != flag.npos || flags.CountArguments(flag) == 1;
    if (!complete && !words.empty()) own.push_back(TakeWord(words));
  }
  if (absl::Status read = flags.Read(own); !read.ok()) return read;
  if (!words.empty()) options.program = TakeWord(words);
  options.team.arguments.assign(words.begin(), words.end());
  if (absl::Status valid = CheckRunOptions(options); !valid.ok()) return valid;
  return options;
}

std::string RunHelp() {
  RunOptions options;
  return absl::StrCat(kRunUsage, RunFlags(options).Help(), kRunExitCodes);
}

}  // namespace troupe
