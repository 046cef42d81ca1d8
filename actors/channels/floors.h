// Floors: lets the shards of one worker forget the numbers of their idle channels (docs/channels.md
// C6).
//
// To recognize duplicates, a shard keeps the last letter number that it has taken from each sender.
// If every shard has sent to every other, these are very many numbers. So each shard announces its
// *floor*: no replica of it holds a letter up to that number any more, so none can send one again.
// A receiver that has taken (3, 40) from a sender whose floor is (3, 52) forgets its own number,
// and uses the floor instead. A worker has only one floor for each sender, and only in memory.
//
// Does no I/O and reads no clock. Not thread-safe. If an announcement is lost, the receivers keep
// their numbers until the next one.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/channels/letter.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class Floors {
 public:
  explicit Floors(absl::Duration every) : every_(every) {}
  absl::Duration every() const { return every_; }  // See ReplicaOptions::floors_every.

  // Called for a shard of this worker, once none of its replicas has a letter up to `number`.
  void Raise(ShardId shard, SenderId sender, LetterNumber number) {
    raised_[shard] = {shard, sender, number};
  }
  // Returns the bytes that all workers must Hear(), even this one. They are empty if no floor has
  // risen.
  std::string Announce(uint64_t map_version);
  // Ignores the announcement if `map` is older than the announcer's. Only with a map that new does
  // this worker refuse the late letters of the sender's earlier epochs.
  void Hear(const ClusterState& map, std::string_view announcement);

  // Returns (0, 0) if the sender's floor is not known.
  LetterNumber Of(SenderId sender) const {
    const auto found = floors_.find(sender);
    return found == floors_.end() ? LetterNumber() : found->second;
  }

 private:
  struct Floor {
    uint64_t shard = 0;
    SenderId sender = 0;
    LetterNumber number = {};
  };

  const absl::Duration every_;
  std::map<ShardId, Floor> raised_;  // For the next announcement.
  absl::flat_hash_map<SenderId, LetterNumber> floors_;
  absl::flat_hash_map<uint64_t, SenderId> senders_;  // The newest sender id of each shard.
};

}  // namespace troupe
