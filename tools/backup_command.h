// `troupe backup` and `troupe restore`: copy the actors of a running cluster into a directory or a
// pipe, and back into a new cluster, which may have another number of nodes and shards.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "module_commands.h"
#include "troupe/http/json/type_schema.h"
#include "troupe/ops/backup/cluster_export.h"

namespace troupe {

struct Exported {
  BackupInfo info;
  uint64_t actors = 0;
  std::set<uint64_t> left_out = {};  // See ClusterExport::left_out().
};
// Copies the actors of one moment into `sink`. Blocks, and throws kj::Exception.
Exported ExportActors(Connection& connection, ExportOptions options, BackupSink& sink,
                      Progress& progress);
// Returns the schemas of the types that nodes host. Warns of each that no node sends. Blocks.
std::vector<std::shared_ptr<const TypeSchema>> FetchSchemas(Connection& connection);

// `name` is "backup" or "restore". Returns 0, or 2 if the arguments are not valid. Throws
// kj::Exception if anything could not be copied.
int RunBackupCommand(const std::string& name, const std::vector<std::string>& arguments,
                     const ModuleCommands& modules);

}  // namespace troupe
