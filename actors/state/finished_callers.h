// FinishedCallers: the part of a RecordTable (an actor's records of the calls that it has answered)
// about calling actors that will not repeat any of their calls.
//
// Does no I/O and reads no clock. Not thread-safe. A call of such an actor may still be on its way,
// on a link that broke or from a primary that was replaced. Such a late call must not run a second
// time. To prevent that, a few bytes per caller are kept until the deadline of the caller's last
// call has passed (docs/protocol.md P6.5). Callers are identified by a hash of 64 bits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe {

class FinishedCallers {
 public:
  struct Entry {
    uint64_t key = 0;
    uint64_t lineage = 0;  // Rises when the caller's shard has lost its state.
    // If this entry is about a calling actor: the number of its oldest turn (run of a method) that
    // may run again. If the entry is about a shard of callers: the newest epoch of this shard.
    uint64_t number = 0;
    absl::Time until;  // Old calls can arrive until this time. Then the entry is removed.
  };

  static uint64_t KeyOf(const ActorId& caller) { return ActorKeyHash(caller); }
  // Returns the key of the entry for a whole shard. It is the hash of a made-up actor id whose type
  // is the shard's number. This id cannot belong to a real actor, because real type ids are much
  // larger numbers.
  static uint64_t KeyOfShard(uint32_t shard) { return ActorKeyHash({shard, ""}); }

  const Entry* Find(uint64_t key) const {
    auto it = entries_.find(key);
    return it == entries_.end() ? nullptr : &it->second;
  }
  // Replaces the entry with the same key.
  void Put(const Entry& entry) { entries_.insert_or_assign(entry.key, entry); }
  void Erase(uint64_t key) { entries_.erase(key); }
  void Age(absl::Time now) {
    absl::erase_if(entries_, [now](const auto& entry) { return entry.second.until <= now; });
  }

  std::vector<Entry> All() const;  // Sorted by key.
  size_t size() const { return entries_.size(); }
  bool empty() const { return entries_.empty(); }

 private:
  absl::flat_hash_map<uint64_t, Entry> entries_;
};

}  // namespace troupe
