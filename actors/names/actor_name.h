// Actor names: the form in which errors and logs name actors, such as "Counter/alice". The names of
// the types come from the cluster's map.
//
// Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// Returns the name of an actor, such as "Counter/alice". If another type has the same name, the
// type's id is added: "Counter@0xd8a5f9c3b1e04672/alice". If the map is null or does not know the
// type, the type's id replaces the type's name.
std::string NameOf(const ActorId& actor, const ClusterState* map);

// Returns the id of the type with this name, such as "Counter". Upper and lower case do not matter
// if only one type has the name. The name may also be the type's id, such as "@0xd8a5f9c3b1e04672",
// or both together. Errors: as ActorNamed().
absl::StatusOr<uint64_t> TypeNamed(std::string_view name, const ClusterState& map);

// Returns the actor for which NameOf() returns `name`. The name may also contain only the id of the
// type instead of the type's name. Errors: NotFound if no type has this name; InvalidArgument,
// naming the ids, if two types have it.
absl::StatusOr<ActorId> ActorNamed(std::string_view name, const ClusterState& map);

// Returns the error message for a call that cannot run, because `node` has the actor's shard, but
// does not host the actor's type. The message also names the nodes that host the type.
std::string WhyNotHosted(const ActorId& actor, std::string_view node, const ClusterState& map);

// Returns a text such as "Stock.share on Stock/bad has crashed node n2 (SIGFPE)".
std::string Describe(const Bug& bug, const ClusterState& map);

// Returns true if `pattern` equals the name, or is a prefix of the name followed by "*".
inline bool FitsPattern(std::string_view name, std::string_view pattern) {
  return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1))
                                : name == pattern;
}

}  // namespace troupe
