// Floors: what a worker knows of the letters that no sender holds any more, so that its shards
// need no number for an idle channel (docs/channels.md C6).
//
// Does no I/O and reads no clock. If an announcement is lost, numbers stay until the next one.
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

  // For a shard of this worker: none of its replicas has a letter up to `number`.
  void Raise(ShardId shard, SenderId sender, LetterNumber number) {
    raised_[shard] = {shard, sender, number};
  }
  // Returns what all workers must Hear(), even this one. Empty if no floor has risen.
  std::string Announce(uint64_t map_version);
  void Hear(const ClusterState& map, std::string_view announcement);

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
  std::map<ShardId, Floor> raised_;
  absl::flat_hash_map<SenderId, LetterNumber> floors_;
  absl::flat_hash_map<uint64_t, SenderId> senders_;  // The newest one of each shard.
};

}  // namespace troupe
