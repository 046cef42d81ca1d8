// WatchTable: the list of actors and nodes that one actor watches, and the list of actors that
// watch it.
//
// Does no I/O and reads no clock. Not thread-safe. Part of the actor's replicated state
// (docs/protocol.md P6.16). If a turn (run of a method) changes the table, the new table is
// replicated together with the other changes of the turn. When the actor ends, its end and the
// notices to its watchers are replicated together. A watch is removed at the end of the turn that
// runs OnNotice().
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/watches/watches.h"

namespace troupe {

// Limit for both lists of an actor. Each change of a watch replicates them as a whole.
inline constexpr size_t kWatchesBytesMax = 160 << 10;

// A watch, as the watching actor stores it. If a node is watched, the type of `target` is 0 and its
// key is the node's name.
struct Watched {
  ActorId target;
  Id128 id;  // Unique among the watches between the two actors.
  // The shard of the watched actor.
  ShardId shard = 0;
  // Identifies the watched incarnation. For an actor, it is the lineage of its shard (a number that
  // rises when the shard loses its state). For a
  // node, it is the boot number, which changes when the node restarts.
  uint64_t since = 0;
  std::optional<Notice::Why> ended;  // Set once the target has ended.
  std::string text;

  bool is_node() const { return target.type == 0; }
  size_t bytes() const { return 80 + target.key.size() + text.size(); }
  friend bool operator==(const Watched&, const Watched&) = default;
};

// A watch, as the watched actor stores it.
struct Watcher {
  ActorId actor;
  Id128 id;
  size_t bytes() const { return 48 + actor.key.size(); }
  friend bool operator==(const Watcher&, const Watcher&) = default;
};

struct WatchLists {
  std::vector<Watched> watched;   // Sorted by target.
  std::vector<Watcher> watchers;  // Sorted by actor.
  Id128 cluster = {};             // The cluster whose shards and nodes `watched` names.
  bool empty() const { return watched.empty() && watchers.empty(); }
  bool HasDue() const;
  size_t bytes() const;
  friend bool operator==(const WatchLists&, const WatchLists&) = default;
};
using WatchSnapshot = std::shared_ptr<const WatchLists>;  // Null or empty if no watches.

class WatchTable {
 public:
  WatchTable() = default;
  explicit WatchTable(WatchSnapshot lists) : lists_(std::move(lists)) {}

  // The table as a row (watches.capnp). Decode() throws kj::Exception if it is malformed.
  std::string Encode() const;
  static WatchTable Decode(const std::string& row);
  // Lets the watches name shards and nodes of this cluster. They name others after a restore: the
  // watched nodes are gone then, and the watched actors go on.
  void MoveTo(const ClusterState& map);

  // ---- The watcher's side
  // Adds a watch, or replaces the watch with the same target. Returns ResourceExhausted, naming the
  // limit, if there is no room.
  absl::Status Watch(Watched watch);
  // Removes and returns the watch. Returns nothing if the target is not watched.
  std::optional<Watched> Unwatch(const ActorId& target);
  const Watched* Find(const ActorId& target) const;  // Null if not watched.
  const Watched* FindDue() const;                    // Null if no notice is due.
  // Notes that the target of a watch has ended. The watching actor must then get a notice. Returns
  // false if there is no watch with this id, or if its end was already noted.
  bool End(Id128 id, Notice::Why why, std::string_view text);
  void Remove(Id128 id);  // Removes a watch. Called when OnNotice() has run.
  // Notes which watched actors and nodes have ended, according to `map`. Returns true if the
  // watching actor must get new notices.
  bool EndByMap(const ClusterState& map);

  // ---- The watched actor's side
  // Adds an actor that watches this one. If it already watches this actor, its new watch replaces
  // the old one. Returns ResourceExhausted if there are too many watchers.
  absl::Status AddWatcher(const Watcher& watcher);
  // Removes a watcher. Does nothing if the watcher has meanwhile replaced this watch by a new one.
  void RemoveWatcher(const Watcher& watcher);
  std::vector<Watcher> TakeWatchers();

  std::vector<Watched> TakeWatched();

  bool empty() const { return lists_ == nullptr || lists_->empty(); }
  bool HasDue() const { return lists_ != nullptr && lists_->HasDue(); }
  // Returns the present lists, or null if both are empty. The returned lists never change, because
  // the table makes a copy for each change.
  const WatchSnapshot& snapshot() const { return lists_; }

 private:
  WatchLists Copy() const { return lists_ == nullptr ? WatchLists() : *lists_; }
  void Take(WatchLists lists);

  WatchSnapshot lists_;
};

// Returns the shard of a watched actor, and the lineage in which the watch has begun. If no node
// had hosted the actor's type by then, the watch has only guessed its shard.
std::pair<ShardId, uint64_t> PlaceOf(const Watched& watch, const ClusterState& map);

// If `map` shows that the watched actor or node has ended, returns the reason.
std::optional<Notice::Why> EndShown(const Watched& watch, const ClusterState& map);

// Cuts the text to kNoticeTextMax bytes, at a boundary of UTF-8.
std::string NoticeText(std::string_view text);

}  // namespace troupe
