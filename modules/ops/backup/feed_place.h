// FeedPlace: how far an archiver has read one shard (modules/archive/README.md A3).
#pragma once

#include <cstddef>
#include <cstdint>

#include "troupe/actors/replication/actor_update.h"
#include "troupe/ops/feed.capnp.h"

namespace troupe {

struct FeedPlace {
  static FeedPlace Of(wire::FeedRequest::Place::Reader in);
  void WriteTo(wire::FeedRequest::Place::Builder out) const;

  // Returns how many bytes of the entry's books the archiver has, if it is the newest segment of
  // the channel log. Otherwise returns 0.
  size_t BytesKnownOf(ActorView entry) const;
  void OnEntry(const ActorUpdate& entry);  // The archiver has got it among the changes.

  ShardId shard = 0;
  uint64_t lineage = 0;  // 0 if it has nothing of the shard.
  Version from = {};     // It has all changes up to this batch.
  Version seen = {};     // It has got its last answer at this one.
  uint64_t segment = 0;
  uint32_t segment_bytes = 0;
};

}  // namespace troupe
