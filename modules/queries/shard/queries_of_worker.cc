// What the module Queries adds to each worker.
#include "troupe/queries/queries.h"
#include "troupe/queries/shard/expiry.h"
#include "troupe/queries/shard/shard_scans.h"

namespace troupe {
namespace {

class QueriesOfWorker final : public WorkerExtension {
 public:
  explicit QueriesOfWorker(const WorkerParts& worker)
      : scans_(worker.self, worker.copies), expiry_(worker.self, worker.copies) {}

 private:
  void OnShardCall(LocalShard& shard, kj::Own<InboundCall>& call) override {
    if (call->header().method_id == kScanMethod) scans_.Add(shard.replica().shard(), kj::mv(call));
  }
  void Tick(absl::Time now) override { expiry_.Tick(now); }

  ShardScans scans_;
  Expiry expiry_;
};

}  // namespace

TableId Queries::table() const { return kEraseTable; }

std::shared_ptr<WorkerExtension> Queries::StartWorker(const WorkerParts& worker) const {
  return std::make_shared<QueriesOfWorker>(worker);
}

}  // namespace troupe
