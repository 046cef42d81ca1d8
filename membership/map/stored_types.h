// Stored types: the checks that keep a program from misreading or abandoning what the cluster has
// stored (docs/protocol.md P1.9, P1.12).
//
// Pure functions. Errors: InvalidArgument, which names the field or type, and the cure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Checks that the outlines of `types`, which node `name` hosts, fit those in the cluster map.
absl::Status CheckOutlines(const ClusterState& state, std::string_view name,
                           const std::vector<HostedType>& types);
// Returns the outline that the map must have for the type `known` before a backup with the outline
// `of_backup` is restored.
absl::StatusOr<SharedOutline> OutlineAfterRestore(const HostedType& known,
                                                  const SharedOutline& of_backup);
// Checks the sizes of the outlines against limits.h.
absl::Status CheckOutlineBytes(const std::vector<HostedType>& types);

// Checks that the node still hosts the types of its last process, unless they are retired.
absl::Status CheckAbandonsNone(const ClusterState& state, const Join& command);
// Marks the types that the node retires.
void RetireTypes(ClusterState& state, const Join& command);
// Returns true if an operator has retired the type, and no running node hosts it any more.
bool IsRetired(const ClusterState& state, uint64_t type);

// Returns the advice for a program that may have `type` under another name.
std::string HowToRename(const HostedType& type);

}  // namespace troupe
