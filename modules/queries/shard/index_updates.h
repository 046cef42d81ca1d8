// IndexUpdates: keeps the indexes in step with the states, for the shards of one worker. It sends
// what each batch changes to the shards that have these entries, and stores what other shards send
// (README.md, I2).
//
// Used on the worker's event loop.
#pragma once

#include <optional>
#include <vector>

#include "troupe/queries/shard/index_filler.h"
#include "troupe/queries/shard/kept_indexes.h"

namespace troupe {

class IndexUpdates final : public BatchWatcher {
 public:
  IndexUpdates(WorkerSelf& self, KeptIndexes& indexes, IndexFiller& filler)
      : self_(self), indexes_(indexes), filler_(filler) {}

  void OnLetter(ServingShard& shard, InboundCall& call);  // Of kIndexMethod. Ends the call.

 private:
  struct Changing {
    const KeptIndex* index = nullptr;
    ActorId actor;
    std::optional<IndexValues> before;
  };

  void BeforeChange(ServingShard& shard, const ActorId& entry) override;
  void AfterChanges(ServingShard& shard) override;

  WorkerSelf& self_;
  KeptIndexes& indexes_;
  IndexFiller& filler_;
  std::vector<Changing> changing_;  // Empty between batches.
};

}  // namespace troupe
