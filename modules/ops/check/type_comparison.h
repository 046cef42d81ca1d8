// CompareTypes(): finds out whether the cluster of a backup would let a node of this build join, as
// far as its actor types decide that (docs/protocol.md P1.7, P1.9, P1.12).
//
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "troupe/actors/registry.h"
#include "troupe/actors/schemas/unknown_fields.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

struct TypeComparison {
  struct Problem {
    std::string type;
    std::string why;
  };
  std::vector<Problem> problems;
  std::vector<Problem> warnings;  // These do not fail the check.
  // The types whose actors this build can read, each with the fields that it lacks, or null.
  std::map<uint64_t, std::unique_ptr<const UnknownFields>> readable;
  std::vector<HostedType> of_other_roles;  // Other programs host these.
};

// `retires` has the names from --retire.
TypeComparison CompareTypes(const std::vector<HostedType>& of_backup, const Registry& build,
                            const std::vector<std::string>& retires);

}  // namespace troupe
