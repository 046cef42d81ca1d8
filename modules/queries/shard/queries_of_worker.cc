// What the module Queries adds to each worker.
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/interception.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/worker/worker_status.h"
#include "troupe/queries/client/cluster_scan.h"
#include "troupe/queries/queries.h"
#include "troupe/queries/shard/expiry.h"
#include "troupe/queries/shard/index_filler.h"
#include "troupe/queries/shard/index_pages.h"
#include "troupe/queries/shard/index_updates.h"
#include "troupe/queries/shard/shard_scans.h"
#include "troupe/queries/shard/top_actors.h"

namespace troupe {
namespace {

class QueriesOfWorker final : public WorkerExtension {
 public:
  explicit QueriesOfWorker(const WorkerParts& worker)
      : self_(worker.self),
        scans_(worker),
        expiry_(worker.self, worker.local_shards),
        top_(worker),
        indexes_(worker.self),
        filler_(worker.self, worker.local_shards, indexes_),
        updates_(worker.self, indexes_, filler_) {}

 private:
  void OnShardCall(ServingShard& shard, kj::Own<InboundCall>& offered) override {
    kj::Own<InboundCall> call = kj::mv(offered);
    const uint16_t method = call->header().method_id;
    if (method == kIndexMethod)
      return FailIfMalformed(call, [&] { updates_.OnLetter(shard, *call); });
    if (auto refusal = RunInterceptors(*call)) return call->Finish(*std::move(refusal));
    if (method == kScanMethod) return scans_.Add(shard.id(), kj::mv(call));
    FailIfMalformed(call, [&] { AnswerLookup(self_, indexes_, shard, call); });
  }
  std::optional<kj::Exception> RunInterceptors(InboundCall& call) {
    const ActorType& type = *self_.registry.Find(call.header().actor.type);
    if (type.interceptors->empty()) return std::nullopt;
    const UserCode code = CodeOfActor(self_.host, type, call.header().actor.key)
                              .For({type.rights.at(call.header().method_id).c_str()});
    return Intercept(call, type, code, self_.introduction.node);
  }
  BatchWatcher* batch_watcher() override { return indexes_.empty() ? nullptr : &updates_; }
  void Tick(absl::Time now) override {
    expiry_.Tick(now);
    top_.Tick(now);
    filler_.Tick();
  }
  bool watches_turns() const override { return true; }
  void OnTurn(ShardId, const ActorId& actor, absl::Time) override { top_.OnTurn(actor); }
  void AddStatus(WorkerStatus& status) const override { top_.AddTo(status.top); }

  WorkerSelf& self_;
  ShardScans scans_;
  Expiry expiry_;
  TopActors top_;
  KeptIndexes indexes_;
  IndexFiller filler_;
  IndexUpdates updates_;
};

}  // namespace

void Queries::AddMethods(FrameworkMethods& methods) const {
  using enum FrameworkMethod::Flags;
  methods.Add(*this, {kScanMethod, "a query", kOpenToClients | kTypeWide | kReadOnly, "$list"});
  methods.Add(*this, {kLookupMethod, "a lookup", kOpenToClients | kTypeWide | kReadOnly, "$list"});
  methods.Add(*this, {kIndexMethod, "a change of an index"});
  methods.Add(*this, {kEraseMethod, "an erasure"});
  methods.Add(*this, {kPatchMethod, "a patch", kReplacesState, "$patch"});
}

// The generator refuses a field that no index can have, but a program need not use the generator.
std::unique_ptr<NodeExtension> Queries::Extend(NodeSelf& node) const {
  for (const auto& [id, type] : node.registry().types()) {
    if (!type.state) continue;
    const auto defaults = capnp::AnyPointer::Reader().getAs<capnp::DynamicStruct>(*type.state);
    for (const StateIndex& index : IndexesOf(*type.state)) (void)IndexValues::Of(index, defaults);
  }
  return nullptr;
}

std::shared_ptr<WorkerExtension> Queries::StartWorker(const WorkerParts& worker) const {
  return std::make_shared<QueriesOfWorker>(worker);
}

}  // namespace troupe
