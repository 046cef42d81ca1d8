// LookUp(): finds actors by an index, with the values in JSON, for HTTP and the command `troupe`.
//
// For one event loop only.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/queries/indexes.h"

namespace troupe {

struct JsonLookup {
  std::string by = "{}";  // An object with a value for each field of `by`.
  // Values of the field `order`, as in JSON, but a string has no quotes.
  std::optional<std::string> from = std::nullopt;
  std::optional<std::string> until = std::nullopt;
  IndexRange<> range = {};
};

// Returns the ids of the type's indexes that this schema lacks, as during an update or a rollback.
std::vector<uint64_t> IndexesOfOtherPrograms(const TypeSchema& type, const ClusterState& map);

// Returns the index with this name. Throws OVERLOADED (kIndexIncomplete) if another program may
// have it. Errors: NotFound, with the names that the type has.
absl::StatusOr<StateIndex> IndexNamed(const TypeSchema& type, const std::string& name,
                                      const ClusterState& map);

// Throws FAILED at once if the lookup does not fit the schema. The task rejects as a call does.
Task<IndexPage> LookUp(JsonCalls& calls, const TypeSchema& type, const StateIndex& index,
                       const JsonLookup& lookup, const SendOptions& options);

}  // namespace troupe
