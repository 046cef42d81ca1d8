// Program::Run() has a file of its own, so that clients and tests do not link the code for disks.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string_view>
#include <utility>

#include "troupe/actors/main.h"
#include "troupe/compute/os/child_process.h"
#include "troupe/compute/program.h"
#include "troupe/compute/program/task_main.h"
#include "troupe/compute/ranks/process_host.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/runtime/flags.h"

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

int Program::Run(int argc, char** argv) {
  // Under `troupe run`, stdout is a pipe and the node is ended with SIGKILL, so buffered output
  // would be lost.
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  if (ProcessHost::HasNode()) RunAsRank(*functions_);
  for (auto& [name, code] : functions_->teams) {
    if (code.function) code.command = OwnArguments();
  }
  std::vector<char*> arguments(argv, argv + argc);
  if (const auto code = RunOnlyTasks(arguments, *functions_)) return *code;
  const bool needs_hint = argc > 0 && !functions_->teams.empty() && !JoinsOtherNodes(arguments);
  if (needs_hint && argc == 1) PrintLaunchHint(std::cerr, argv[0]);
  const int code = Main(static_cast<int>(arguments.size()), arguments.data(), registry_).Run();
  PrintTaskHelpIfAsked(arguments);
  if (needs_hint && argc > 1 && code == 2) PrintLaunchHint(std::cerr, argv[0]);  // Wrong settings.
  if (needs_hint && AsksForHelp({argv, argv + argc})) PrintLaunchHint(std::cout << "\n", argv[0]);
  return code;
}

}  // namespace troupe
