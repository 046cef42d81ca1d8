// WorkerFeed: answers the requests of `troupe archive` (feed.capnp) for the shards of one worker.
//
// Used on that worker's event loop. Rules: modules/archive/README.md A3 to A5.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "troupe/membership/map/plan.h"
#include "troupe/ops/backup/feed_place.h"
#include "troupe/ops/backup/worker_hold.h"

namespace troupe {

class WorkerFeed {
 public:
  WorkerFeed(const WorkerSelf& self, LocalShards& local_shards, WorkerHold& hold)
      : self_(self), local_shards_(local_shards), hold_(hold) {}

  void Answer(ServingShard& shard, kj::Own<InboundCall>& call);
  void Tick(absl::Time now);
  // A replica that has just caught up has no notes from before. So a shard moves to it only when
  // the archiver has read further, or after a few seconds. Otherwise each rolling update would
  // cause a scan of all shards.
  void PostponeMoves(std::vector<WantedMove>& moves);

 private:
  struct Reading;
  struct Replicas {
    uint64_t isr_version = 0;
    Version changed_at = {};  // The shard's last batch when this worker saw that version first.
    absl::Time since = {};
    Version read_from = {};  // The archiver's last FeedPlace::from.
  };

  bool IsFirstRequestOf(uint64_t reading);
  Reading& Keep(wire::FeedRequest::Reader request);
  void KeepShard(const FeedPlace& place, Reading& reading);
  void AnswerWhenSafe(uint64_t id, kj::Own<InboundCall> call);
  void AnswerPart(uint64_t id, uint32_t first, InboundCall& call);
  void AnswerPage(ServingShard& shard, wire::FeedRequest::Reader request,
                  kj::Own<InboundCall>& call);
  void Confirm(uint64_t known_version, kj::Own<InboundCall> call);
  Replicas& LookAtReplicas(const ShardReplica& replica);

  const WorkerSelf& self_;
  LocalShards& local_shards_;
  WorkerHold& hold_;
  std::map<uint64_t, std::shared_ptr<Reading>> readings_;
  std::deque<uint64_t> begun_;  // The ids of the latest readings, also of those that have ended.
  absl::flat_hash_map<ShardId, Replicas> replicas_;
  absl::Time asked_ = absl::InfinitePast();
};

}  // namespace troupe
