// What the module `compute` adds to the command `troupe`: `run`, `files`, and the blobs of backups.
#include "backup_blobs.h"
#include "files_command.h"
#include "module_commands.h"
#include "run/run_command.h"
#include "run/run_keeper.h"
#include "run/run_node.h"

namespace troupe {
namespace {

constexpr char kRunEntry[] = R"(
  run [FLAG]... PROGRAM [ARGUMENT]...
                           runs a parallel program here or on other machines, and prints its
                           results: `troupe run -n 8 ./heat`. `troupe run --help` lists its flags)";

constexpr char kFilesEntries[] = R"(
  files put PATH [NAME]    stores a file on the disks of the cluster; - is the standard input
  files get NAME [PATH]    reads a file of the cluster; - is the standard output
  files ls [PREFIX]        lists the files of the cluster
  files rm NAME...         removes files of the cluster)";

constexpr char kComputeCompletion[] = R"bash(
    run:*) compopt -o default 2>/dev/null ;;  # File names.
    files:0) COMPREPLY=($(compgen -W 'put get ls rm' -- "$word")) ;;
    files:*)
      if [[ ${words[0]}:${#words[@]} == put:1 || ${words[0]}:${#words[@]} == get:2 ]]; then
        compopt -o default 2>/dev/null  # Local file names.
      else
        mapfile -t COMPREPLY < <(troupe files ls "$word" "${access[@]}" 2>/dev/null | cut -c39-)
      fi ;;)bash";

}  // namespace

void AddComputeCommands(ModuleCommands& modules) {
  using enum Subcommand::Help;
  // In `troupe run`, a --help after the name of the program is an argument of that program.
  modules.commands.push_back({"run", RunLaunchCommand, kOwn});
  modules.commands.push_back({kKeeperCommand, [](const auto&) { return RunKeeper(); }, kHidden});
  modules.commands.push_back({kRunNodeCommand, RunNodeOfCommand, kHidden});
  modules.commands.push_back({"files", RunFilesCommand});
  modules.help_entries["run"] = kRunEntry;
  modules.help_entries["files"] = kFilesEntries;
  modules.completion += kComputeCompletion;
  modules.blobs = SupportBlobs();
}

}  // namespace troupe
