// UnknownFieldsCache: remembers for each actor type which stored fields this program lacks, until
// the type's outline in the cluster map changes.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

struct ActorType;
class UnknownFields;

class UnknownFieldsCache {
 public:
  // Returns null if this program has all fields. The result is valid until the next call.
  //
  // A primary's map is new enough for this. Whoever has saved one of its actors had joined
  // before the map that made this replica the primary.
  const UnknownFields* Of(const ActorType& type, const ClusterState& map);

 private:
  struct Entry {
    SharedOutline outline;
    std::shared_ptr<const UnknownFields> fields;
  };
  std::map<uint64_t, Entry> by_type_;
};

}  // namespace troupe
