// ShardWatches: activates the actors of a shard for which a new map shows the end of what they
// watch. It keeps only which nodes and shards are watched, and searches for the watchers when one
// of these ends. So a cold watcher takes no memory.
//
// Used on one event loop only. Exists while this node serves the shard.
#pragma once

#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "troupe/actors/activation/activation_shard.h"
#include "troupe/actors/activation/deep_part.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/tasks.h"
#include "troupe/watches/protocol/watch_table.h"

namespace troupe {

// Returns the watches of an actor as the store has them. Throws if its row is malformed.
WatchTable StoredWatches(const ActorStore& store, const ActorId& actor);

// The watches of an active actor, which the store may not have yet.
struct ActiveWatches {
  ActorId actor;
  WatchSnapshot lists;
  bool compared = true;  // No map has ended one of them since the actor has looked.
};

class ShardWatches final : public ShardPart, public std::enable_shared_from_this<ShardWatches> {
 public:
  // `decode` returns what an actor watches, given its head row of `table`.
  using Decode = WatchSnapshot (*)(const std::string& row);
  ShardWatches(ModuleShard& shard, TableId table, Decode decode)
      : shard_(shard), table_(table), decode_(decode) {}
  ~ShardWatches() noexcept override;

  // Minds these watches until the result is dropped. That may outlive this object.
  std::shared_ptr<ActiveWatches> Add(const ActorId& actor, WatchSnapshot lists);
  void OnMap() override;

 private:
  // A node's process, or a shard. A shard stands for all watched actors in it: they count as ended
  // if it loses its state.
  struct Subject {
    bool is_node = false;
    ShardId shard = 0;
    uint64_t since = 0;

    bool HasEnded(const ClusterState& map) const;
    friend auto operator<=>(const Subject&, const Subject&) = default;
  };

  bool Note(const WatchSnapshot& lists);
  void Search();
  void ReadPage();
  void Look(const std::vector<ActorId>& actors);
  void NudgeFound();

  ModuleShard& shard_;
  const TableId table_;
  const Decode decode_;
  std::set<Subject> subjects_;   // Some may have no watcher any more.
  std::set<uint64_t> unhosted_;  // Watched types whose shards are not known yet.
  const std::shared_ptr<std::list<ActiveWatches>> active_ =
      std::make_shared<std::list<ActiveWatches>>();
  bool must_search_ = true;
  bool searching_ = false;
  std::optional<ActorId> next_page_;  // Of the shard's index.
  std::deque<ActorId> found_;
  Tasks pauses_{shard_.host.log(), "the search for watchers failed"};
  Deferred search_{[this] { Search(); }};
};

}  // namespace troupe
