// ModuleCommands: what the modules of this build add to the command `troupe`.
//
// The command itself needs only the modules `ops` and `http`. Another module keeps its share in its
// folder command/, which is compiled into `troupe` if the module is built, and not into the
// module's library. Like the files of tools/, that folder may include the headers here.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup_source.h"
#include "blob_support.h"
#include "call_command.h"
#include "connection.h"
#include "troupe/ops/backup/settled_backup.h"
#include "troupe/ops/backup/waiting_work.h"
#include "troupe/queries/queries.h"

namespace troupe {

struct Subcommand {
  enum class Help : uint8_t {
    kGenerated,  // --help anywhere shows its entries of `troupe help`, its flags and exit codes.
    kOwn,        // The command gets all its arguments, and handles --help itself.
    kHidden,     // As kOwn, but only troupe runs this command, so it is never suggested to users.
  };

  std::string name;
  std::function<int(const std::vector<std::string>& arguments)> run;  // Returns the exit code.
  Help help = Help::kGenerated;
};

// What `troupe actors workflows` is asked for.
struct WorkflowListing {
  std::optional<uint64_t> type;  // Nothing: all types that have workflows.
  ActorQuery actors;
  std::string status;  // Empty: any.
  uint64_t limit = 0;  // 0: all.
};

struct ModuleCommands {
  std::vector<Subcommand> commands;
  // The lines for `troupe help`, by the name of their command. Each line begins with a line break.
  // kCommands in troupe.cc says where they go.
  std::map<std::string, std::string> help_entries;
  // Branches for the `case` statement that completes arguments in a shell (completion.cc).
  std::string completion;
  std::unique_ptr<BlobSupport> blobs = RefuseBlobs();
  OpenArchive open_archive;          // Null without the module `archive`.
  WorkReaders work_readers;          // For what `troupe restore` says will happen.
  SavepointJudges savepoint_judges;  // For `troupe sql`.
  // Runs `troupe actors workflows`, and returns the exit code. Null without the module `workflows`.
  std::function<int(Connection&, const CallCommand&, const WorkflowListing&)> print_workflows;
};

// Each of these is defined in the folder command/ of its module.
void AddArchiveCommands(ModuleCommands& modules);
void AddComputeCommands(ModuleCommands& modules);
void AddImportCommands(ModuleCommands& modules);
void AddRemindersCommands(ModuleCommands& modules);
void AddSqlCommands(ModuleCommands& modules);  // After those that add judges and archives.
void AddTransactionsCommands(ModuleCommands& modules);
void AddWorkflowsCommands(ModuleCommands& modules);
void AddCompensateCommand(ModuleCommands& modules);   // Of the module `workflows`, too.
void AddWorkflowsOfBackups(ModuleCommands& modules);  // Likewise.

// Prints that `command` needs a module that this build lacks, and returns the exit code.
int RefuseMissingModule(const std::string& command, const std::string& module);

}  // namespace troupe
