#include "troupe/compute/program.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/main.h"
#include "troupe/compute/bags/bag_actor.h"
#include "troupe/compute/blobs/files_actor.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/compute/node/keeper_notice.h"
#include "troupe/compute/pmi/pmi_server.h"
#include "troupe/compute/program/compute_node.h"
#include "troupe/compute/program/task_main.h"
#include "troupe/compute/ranks/process_host.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/compute/teams/team_actor.h"
#include "troupe/reminders/reminders.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/os/child_process.h"
#include "troupe/state_map/state_map.h"
#include "troupe/watches/watches.h"

// By this ELF note, `troupe run` knows that the program is a node. `strip` keeps notes.
asm(R"(.pushsection .note.troupe, "a", %note
       .balign 4
       .long 16, 0, 0x74727065
       .asciz "troupe::Program"
       .popsection)");

namespace troupe {
namespace {

// Returns true if the node is to join other nodes, as it does under `troupe run`.
bool JoinsOtherNodes(const std::vector<char*>& arguments) {
  return std::getenv("TROUPE_JOIN") != nullptr ||
         std::ranges::any_of(arguments,
                             [](std::string_view word) { return word.starts_with("--join"); });
}

void PrintLaunchHint(std::ostream& out, const char* program) {
  out << "By itself, this program is only a node, and waits for work. To run its ranks, use:\n"
      << "  troupe run -n RANKS " << program << " [ARGUMENT]..." << std::endl;
}

}  // namespace

Program::Program() {
  registry_.With<Compute>(functions_);
  registry_.With<Reminders>();
  registry_.With<StateMaps>();
  registry_.With<Watches>();
  HostJobs(registry_);
  HostTeams(registry_);
  HostBags(registry_);
}

Program& Program::AddTeam(std::string name, RankCode code) {
  if (!code.function && code.command.empty()) {
    Throw(Failed(absl::StrCat("the team \"", name, "\" has nothing to run")));
  }
  if (std::ranges::count(functions_->teams, name, [](const auto& team) { return team.first; })) {
    Throw(Failed(absl::StrCat("the program has two team functions with the name \"", name, "\"")));
  }
  functions_->teams.emplace_back(std::move(name), std::move(code));
  return *this;
}

Program& Program::Files() {
  HostStoredFiles(registry_);
  return *this;
}

Program& Program::AddTasks(std::string name, TaskFunction function) {
  if (!functions_->tasks.emplace(name, std::move(function)).second) {
    Throw(Failed(absl::StrCat("the program has two task functions with the name \"", name, "\"")));
  }
  return *this;
}

int Program::Run(int argc, char** argv) {
  // Under `troupe run`, stdout is a pipe and the node is ended with SIGKILL, so buffered output
  // would be lost.
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  RunPmiServerIfAsked();
  if (ProcessHost::HasNode()) RunAsRank(*functions_);
  // These belong to the compiler wrappers. The node would refuse them as unknown settings.
  for (const char* name : {"TROUPE_CC", "TROUPE_CXX", "TROUPE_FC", "TROUPE_MPI"}) ::unsetenv(name);
  for (auto& [name, code] : functions_->teams) {
    if (code.function) code.command = OwnArguments();
  }
  std::vector<char*> arguments(argv, argv + argc);
  if (const auto code = RunOnlyTasks(arguments, *functions_)) return *code;
  FindKeeper();
  const bool needs_hint = argc > 0 && !functions_->teams.empty() && !JoinsOtherNodes(arguments);
  if (needs_hint && argc == 1) PrintLaunchHint(std::cerr, argv[0]);
  const int code = Main(static_cast<int>(arguments.size()), arguments.data(), registry_).Run();
  PrintTaskHelpIfAsked(arguments);
  if (needs_hint && argc > 1 && code == 2) PrintLaunchHint(std::cerr, argv[0]);  // Wrong settings.
  if (needs_hint && AsksForHelp({argv, argv + argc})) PrintLaunchHint(std::cout << "\n", argv[0]);
  return code;
}

}  // namespace troupe
