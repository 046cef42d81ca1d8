// WorkerCuts: answers the requests of `troupe backup` (export.capnp) for the shards of one worker.
//
// Used on that worker's event loop. Rules: docs/protocol.md P6.23.
#pragma once

#include <map>
#include <memory>

#include "troupe/ops/backup/worker_hold.h"
#include "troupe/ops/export.capnp.h"

namespace troupe {

class WorkerCuts {
 public:
  WorkerCuts(const WorkerSelf& self, LocalShards& local_shards, WorkerHold& hold)
      : self_(self), local_shards_(local_shards), hold_(hold) {}

  void Answer(ServingShard& shard, kj::Own<InboundCall>& call);
  void ForgetUnused(absl::Time now);

 private:
  struct Shard {
    std::shared_ptr<ActorStore::View> view;
    uint64_t lineage = 0;
  };
  struct Cut {
    std::map<ShardId, Shard> shards;
    absl::Time used;
    bool in_time = false;  // `release` has ended its hold, and not the time limit.
  };

  void Hold(uint64_t id, absl::Duration limit);
  void ListShards(const Cut& cut, wire::ExportAnswer::Builder out) const;
  void AnswerPage(ServingShard& shard, wire::ExportRequest::Reader request,
                  kj::Own<InboundCall>& call);

  const WorkerSelf& self_;
  LocalShards& local_shards_;
  WorkerHold& hold_;
  std::map<uint64_t, Cut> cuts_;
};

}  // namespace troupe
