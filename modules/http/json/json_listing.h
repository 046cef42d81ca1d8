// Listed actors as JSON, for HTTP and the command `troupe`. Pure functions.
#pragma once

#include <string>

#include "troupe/http/json/type_schema.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/queries/queries.h"
#include "troupe/runtime/json_text.h"

namespace troupe {

// `actor` is its name, which keeps all bytes of a key that is no UTF-8. `query` has found it.
Json JsonOf(const ListedActor& actor, const ActorQuery& query, const TypeSchema& type,
            const ClusterState& map);

}  // namespace troupe
