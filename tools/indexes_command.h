// The commands `troupe find`, which looks actors up in an index, and `troupe indexes`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "connection.h"

namespace troupe {

// These two return the exit code, and throw kj::Exception if a call fails.
int RunFindCommand(const std::vector<std::string>& arguments);
int RunIndexesCommand(const std::vector<std::string>& arguments);

// Lets the cluster fill the indexes of one type or of all again. Returns their number.
size_t RebuildIndexes(Connection& connection, const ClusterAccess& cluster,
                      std::optional<uint64_t> type);

}  // namespace troupe
