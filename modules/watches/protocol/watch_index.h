// WatchIndex: lists which nodes and other shards are watched by the actors of a shard. So when a
// new cluster map comes, only the watched nodes and shards must be checked, not every actor.
//
// Used on one event loop only. Exists while this node serves the shard.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/watches/protocol/watch_table.h"

namespace troupe {

// Returns the watches of an actor as the store has them. Throws if its row is malformed.
WatchTable StoredWatches(const ActorStore& store, const ActorId& actor);

class WatchIndex {
 public:
  // Stores the watches that `actor` has now. `lists` may be null. Leaves out watches that have
  // already ended, and watches that the watched actor has not confirmed yet.
  void Set(const ActorId& actor, const WatchSnapshot& lists);
  bool empty() const { return watchers_.empty(); }

  // Returns the actors that watch a node or an actor that has ended, according to this map. Sorted
  // by id.
  std::set<ActorId> EndedBy(const ClusterState& map) const;

 private:
  // A node's process or a shard that must be checked in each new cluster map. A shard stands for
  // all watched actors in it: they count as ended if the shard loses its state.
  struct Subject {
    std::string node;
    ShardId shard = 0;
    uint64_t since = 0;
    friend auto operator<=>(const Subject&, const Subject&) = default;
  };
  static Watched AsWatch(const Subject& subject);

  absl::flat_hash_map<ActorId, std::vector<Subject>> watchers_;
  std::map<Subject, std::set<ActorId>> by_subject_;
};

}  // namespace troupe
