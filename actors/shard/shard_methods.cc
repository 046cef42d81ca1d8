#include "troupe/actors/shard/shard_methods.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/deep_part.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/shard/serving_shard.h"
#include "troupe/actors/shard/shard_inspection.h"
#include "troupe/actors/shard/shard_repair.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

CallOutcome Unsuspend(ServingShard& shard, ShardWorker& worker, const ActorId& actor) {
  if (shard.phase().held) return Overloaded(kClusterIsHeld, ErrorCode::kHeld);
  if (auto why = worker.quarantine().WhyNotResume(shard.host.clock().Now(), actor))
    return kj::mv(*why);
  // The caller sends the call again until the map shows that the actor's bugs are forgiven.
  const auto commands = worker.quarantine().Resume(actor);
  if (commands && !commands->empty()) {
    for (const Forgive& command : *commands) worker.Propose(command);
    return Moved{worker.map().version, "the voters have not agreed yet"};
  }
  Activation* const activation = shard.Find(actor);
  const auto done = activation != nullptr
                        ? activation->Unsuspend()
                        : absl::FailedPreconditionError("the actor is not suspended");
  if (!done.ok() && !commands) return Failed(std::string(done.message()));
  return EmptyResults();
}

void AnswerWithState(ServingShard& shard, kj::Own<InboundCall> call) {
  const ActorId actor = call->header().actor;
  shard.Activate(actor, [&shard, call = kj::mv(call)](Activation& callee) mutable {
    // Only its rows can tell whether the state has changes that may still be undone.
    if (shard.cold.FindUnloaded(callee.id()) != nullptr)
      return call->Finish(Overloaded(callee.WhySuspended(), ErrorCode::kMemoryFull));
    callee.DeliverAskState(kj::mv(call));
  });
}

// The module that has entered the method runs it in its part of this shard. If it has no such part,
// it runs the method in its extension of the worker.
void GiveToModule(ServingShard& shard, ShardWorker& worker, kj::Own<InboundCall> call) {
  const uint16_t id = call->header().method_id;
  const FrameworkMethod* method = worker.registry().framework_methods().Find(id);
  if (const Module* module = method == nullptr ? nullptr : method->module) {
    if (ShardPart* part = shard.PartOf(module->table())) {
      part->OnShardCall(call);
    } else {
      worker.OnShardCall(*module, shard, call);
    }
  }
  if (call.get() != nullptr)
    call->Finish(LacksModule(worker.node(), absl::StrCat("troupe's own method ", id)));
}

}  // namespace

void RunInShard(ServingShard& shard, ShardWorker& worker, kj::Own<InboundCall> call) {
  switch (call->header().method_id) {
    case kUnsuspendMethod:
      return call->Finish(Unsuspend(shard, worker, call->header().actor));
    case kWaitersMethod: {
      Activation* const asked = shard.Find(call->header().actor);
      return call->Finish(asked != nullptr ? asked->AnswerWaiters(call->params()) : EmptyResults());
    }
    case kRepairMethod:
      return FailIfMalformed(call, [&] {
        Payload results = AnswerRepair(shard, shard.host.clock().Now(), call->params());
        shard.commits.AnswerWhenAllIsSafe(kj::mv(call), std::move(results));
      });
    case kStateMethod:
      return AnswerWithState(shard, kj::mv(call));
    case kInspectMethod:
      return Inspect(shard, kj::mv(call));
    default:
      return GiveToModule(shard, worker, kj::mv(call));
  }
}

}  // namespace troupe
