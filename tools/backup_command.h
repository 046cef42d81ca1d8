// `troupe backup` and `troupe restore`: copy the actors of a running cluster into a directory or a
// pipe, and back into a new cluster, which may have another number of nodes and shards.
#pragma once

#include <string>
#include <vector>

#include "blob_support.h"
#include "troupe/ops/backup/waiting_work.h"

namespace troupe {

// `name` is "backup" or "restore". Returns 0, or 2 if the arguments are not valid. Throws
// kj::Exception if anything could not be copied.
int RunBackupCommand(const std::string& name, const std::vector<std::string>& arguments,
                     const BlobSupport& support, const WorkReaders& readers);

}  // namespace troupe
