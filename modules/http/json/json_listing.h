// Listed actors as JSON, for HTTP and the command `troupe`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/http/json/type_schema.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/queries/indexes.h"
#include "troupe/queries/queries.h"
#include "troupe/runtime/json_text.h"

namespace troupe {

// `actor` is its name, which keeps all bytes of a key that is no UTF-8. `query` has found it.
Json JsonOf(const ListedActor& actor, const ActorQuery& query, const TypeSchema& type,
            const ClusterState& map);
// Returns that object, or the name and perhaps the state.
enum class Listing : uint8_t { kText, kJson };
std::string LineOf(const ListedActor& actor, const ActorQuery& query, const TypeSchema& type,
                   const ClusterState& map, Listing form);

// Returns the actors that a lookup has found, with their states if `query` asks for these.
kj::Promise<std::vector<ListedActor>> ActorsOfPage(NodeQueries& queries, uint64_t type,
                                                   const IndexPage& page, const ActorQuery& query,
                                                   const SendOptions& options);

}  // namespace troupe
