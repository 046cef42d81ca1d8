#include "troupe/actors/activation/activation_shard.h"

#include "troupe/actors/activation/activation.h"
#include "troupe/actors/channels/shard_channels.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/shard_of.h"

namespace troupe {

ActivationShard::ActivationShard(Host& host, ActivationWorker& worker, ShardReplica& replica,
                                 ShardCommits::Owner& owner)
    : host(host),
      worker(worker),
      commits(host.clock(), replica, owner),
      space(replica, worker.memory(), worker.shared_map()),
      cold(*this, host.clock(), worker.memory(), commits, ShardIndex(worker.registry())),
      next_turn(host.RandomId().lo / 2 + 1) {}

bool ActivationShard::MayChange() const {
  const ShardReplica& replica = commits.replica();
  return phase_.usual() && replica.Admit(CallKind::kMutating).ok() && replica.WhyNoRoom().empty();
}

bool ActivationShard::Has(const ActorId& actor) const {
  if (Find(actor) != nullptr) return true;
  if (IsOutsideOfShards(actor) || IsChildKey(actor.key)) return false;
  return ShardOf(actor, worker.map()) == id();
}

Activation* ActivationShard::FindCallee(ActorView actor) const {
  Activation* const activation = phase_.moving ? nullptr : Find(actor);
  return activation == nullptr || worker.Traces(activation->id()) ? nullptr : activation;
}

bool ActivationShard::AdmitsAtOnce(absl::Time now, const MethodInfo& method) {
  if (method.read_only) return commits.StartLocalRead(now);
  return phase_.usual() && commits.replica().Admit(CallKind::kMutating).ok() &&
         !channels().has_waiting_asks();
}

}  // namespace troupe
