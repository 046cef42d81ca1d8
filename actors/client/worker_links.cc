#include "troupe/actors/client/worker_links.h"

#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// No call waits for the dial, so it may take long on a busy node.
constexpr absl::Duration kWorkerDialLimit = absl::Seconds(5);

}  // namespace

void WorkerLinks::OnMap(const ClusterState& map) {
  std::map<Boot, const NodeEntry*> alive;
  for (const NodeEntry& node : map.nodes) {
    if (node.alive() && node.workers > 1) alive[node.boot] = &node;
  }
  target_of_shard_.assign(map.shards.size(), nullptr);
  for (ShardId shard = 0; shard < map.shards.size(); ++shard) {
    const auto primary = alive.find(map.shards[shard].primary);
    if (primary == alive.end()) continue;
    const NodeEntry& node = *primary->second;
    const auto worker = static_cast<uint16_t>(shard % node.workers);
    if (worker == first_worker_ % node.workers) continue;
    Target& target = targets_[{node.nonce, worker}];
    target.node = node.name;
    target.boot = node.boot;
    target.worker = worker;
    target_of_shard_[shard] = &target;
  }
  for (auto it = targets_.begin(); it != targets_.end();) {
    const auto node = alive.find(it->second.boot);
    if (node != alive.end() && node->second->nonce == it->first.first) {
      ++it;
    } else {
      Close(it->second, "the node was given up by the cluster");
      it = targets_.erase(it);
    }
  }
}

Link* WorkerLinks::NoteCall(ShardId shard, Boot primary) {
  Target* const target = shard < target_of_shard_.size() ? target_of_shard_[shard] : nullptr;
  // While a new map is handed round, the caller may still have the old one.
  if (target == nullptr || target->boot != primary) return nullptr;
  if (target->calls++ == 0) target->counted_from = host_.clock().Recent();
  if (target->calls == kBusyCalls) OnCounted(*target);
  return target->link.get();
}

void WorkerLinks::ForEach(absl::FunctionRef<void(Link&)> act) {
  for (auto& [key, target] : targets_) {
    if (target.link.get() != nullptr) act(*target.link);
  }
}

// Called after each kBusyCalls calls. Dials the worker if they have come quickly.
void WorkerLinks::OnCounted(Target& target) {
  target.calls = 0;
  const absl::Time now = host_.clock().Recent();
  if (now - target.counted_from > kBusyWithin) return;
  target.busy_at = now;
  // A relay takes only few connections, and passes them all through one thread anyway.
  if (target.task || open_ >= kLinksMax || now < target.no_dial_before ||
      !first_links_.HasReachedDirectly(target.node))
    return;
  ++open_;
  target.task = KeepLink(target, *first_links_.RouteTo(target.node));
}

// Dials the worker, and closes the link when it is no longer needed. Close() ends this task.
Task<void> WorkerLinks::KeepLink(Target& target, Route route) {
  Introduction ours = owner_.Introduce();
  ours.target = target.node;
  ours.is_extra = true;
  auto dial =
      DialLink(host_, route, LinkKind::kData, target.worker, std::move(ours), kWorkerDialLimit);
  DialedLink dialed = co_await dial;
  if (dialed.link.get() == nullptr) {
    target.no_dial_before = host_.clock().Now() + kPauseAfterLoss;
  } else {
    target.link = kj::mv(dialed.link);
    target.link->Start(*this);
    owner_.OnWorkerLinkUp(*target.link);
    do {
      auto pause = host_.timer().afterDelay(ToKj(kQuietTime));
      co_await pause;
    } while (host_.clock().Now() - target.busy_at < kQuietTime || owner_.HasCallsOn(*target.link));
  }
  Close(target, "it was no longer needed");
}

void WorkerLinks::OnEnd(Link& link, LinkEnd, std::string detail) {
  for (auto& [key, target] : targets_) {
    if (target.link.get() != &link) continue;
    target.no_dial_before = host_.clock().Now() + kPauseAfterLoss;
    return Close(target, detail);
  }
}

void WorkerLinks::Close(Target& target, const std::string& why) {
  if (!target.task) return;
  --open_;
  target.task.reset();
  const kj::Own<Link> link = kj::mv(target.link);
  if (link.get() != nullptr) owner_.OnWorkerLinkDown(*link, why);
}

}  // namespace troupe
