// What the module Queries adds to each worker.
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/worker/worker.h"
#include "troupe/queries/client/cluster_scan.h"
#include "troupe/queries/queries.h"
#include "troupe/queries/shard/expiry.h"
#include "troupe/queries/shard/shard_scans.h"
#include "troupe/queries/shard/top_actors.h"

namespace troupe {
namespace {

class QueriesOfWorker final : public WorkerExtension {
 public:
  explicit QueriesOfWorker(const WorkerParts& worker)
      : scans_(worker), expiry_(worker.self, worker.local_shards), top_(worker) {}

 private:
  void OnShardCall(ServingShard& shard, kj::Own<InboundCall>& call) override {
    scans_.Add(shard.id(), kj::mv(call));
  }
  void Tick(absl::Time now) override {
    expiry_.Tick(now);
    top_.Tick(now);
  }
  bool watches_turns() const override { return true; }
  void OnTurn(ShardId, const ActorId& actor, absl::Time) override { top_.OnTurn(actor); }
  void AddStatus(WorkerStatus& status) const override { top_.AddTo(status.top); }

  ShardScans scans_;
  Expiry expiry_;
  TopActors top_;
};

}  // namespace

void Queries::AddMethods(FrameworkMethods& methods) const {
  using enum FrameworkMethod::Flags;
  methods.Add(*this, {kScanMethod, "a query", kOpenToClients | kTypeWide | kReadOnly, "$list"});
  methods.Add(*this, {kEraseMethod, "an erasure"});
}

std::shared_ptr<WorkerExtension> Queries::StartWorker(const WorkerParts& worker) const {
  return std::make_shared<QueriesOfWorker>(worker);
}

}  // namespace troupe
