#include "troupe/ops/load/load_balance.h"

#include <algorithm>
#include <tuple>

namespace troupe {
namespace {

// After a move, a worker waits for this many measurements before it offers the next shard, so that
// both nodes have measured the effect of the move.
constexpr int kPeriodsBetweenMoves = 2;
// If the hand-over of a shard to another node is abandoned, because its running calls do not end in
// time (P3.14), the worker waits this long before it offers that shard again. It may offer its
// other shards meanwhile.
constexpr absl::Duration kOfferAgain = absl::Seconds(20);
// How long this worker waits for a node to answer its offers to hand over a shard. If that node has
// never sent a LoadMessage by then, it is assumed to have --move-busy-shards switched off.
constexpr absl::Duration kOfferPatience = absl::Seconds(1);

// Returns true if no node is leaving, and every shard that can have replicas has all of them in
// sync. The replicas of `giver` may be learners: a worker that is too busy loses them (P3.25), and
// must still be able to give shards away. So may those of other nodes, if the map is still that of
// version `before`. They are then left out, too, and not about to join.
bool IsCalm(const ClusterState& map, ReplicaId giver, uint64_t before) {
  const auto drains = [](const NodeEntry& node) { return node.state == NodeState::kDraining; };
  if (std::ranges::any_of(map.nodes, drains)) return false;
  const ReplicaNodes replica_nodes(map);
  const std::vector<size_t> wanted = ReplicasWanted(map, replica_nodes);
  ReplicaSet left_out = {giver};
  for (ShardId id = 0; id < map.shards.size() && map.version == before; ++id) {
    const size_t in_sync = map.shards[id].isr.size();
    if (in_sync >= map.min_isr(id) && in_sync < wanted[map.RoleOf(id)])
      left_out = Union(left_out, map.shards[id].learners);
  }
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ShardEntry& shard = map.shards[id];
    if (shard.state != ShardState::kActive) continue;
    if (!Difference(shard.learners, left_out).empty() ||
        shard.isr.size() + shard.learners.size() < wanted[map.RoleOf(id)])
      return false;
    if (!std::ranges::all_of(shard.isr,
                             [&](ReplicaId replica) { return replica_nodes.IsUp(replica); }))
      return false;
  }
  return true;
}

ReplicaSet OtherHostingNodes(const ClusterState& map, ReplicaId self) {
  ReplicaSet others;
  for (const NodeEntry& node : map.nodes) {
    if (node.state == NodeState::kUp && node.hosts() && node.boot != self)
      Insert(others, node.boot);
  }
  return others;
}

// Returns true if the replica `to` may become the shard's primary to even out the load (P3.16,
// P3.20).
bool CanTakeOver(const ClusterState& map, const ReplicaNodes& replica_nodes, ShardId id,
                 ReplicaId to) {
  const ShardEntry& shard = map.shards[id];
  return to != shard.primary && Contains(shard.isr, to) && replica_nodes.IsUp(to) &&
         shard.learners.empty() &&
         replica_nodes.TypesAt(to, id) >= replica_nodes.TypesAt(shard.primary, id) &&
         !replica_nodes.IsOlderThanPrimary(to, id) &&
         (!replica_nodes.KeepsCrashing(to) || replica_nodes.KeepsCrashing(shard.primary));
}

// Returns true if it is worth moving a shard from a worker with the load `from`, which includes the
// shard, to a worker with the load `to`.
bool MoveGains(WorkerShare from, WorkerShare to, WorkerShare shard) {
  return shard >= LoadBalance::kWorthMoving && to + shard + LoadBalance::kGainMin <= from;
}

// Returns true if a shard with the load `shard` can move from a worker with the load `from` to one
// with the load `to` without overloading the latter. An overloaded worker would soon move a shard
// away again.
bool MoveIsHarmless(WorkerShare from, WorkerShare to, WorkerShare shard) {
  return to + shard <= std::max(from, LoadBalance::kRelaxed);
}

uint16_t LoadInMessage(WorkerShare load) {
  return static_cast<uint16_t>(std::clamp<WorkerShare>(load, 0, UINT16_MAX));
}

// One shard cannot take more than one worker's time, whatever the sender says.
WorkerShare ShardLoadIn(const LoadMessage& message) {
  return std::min<WorkerShare>(message.shard_load, kWholeWorker);
}

}  // namespace

bool LoadBalance::Leads(const ClusterState& map, ShardId shard) const {
  return shard < map.shards.size() && shard % workers_ == worker_ &&
         map.shards[shard].primary == self_;
}

bool LoadBalance::Stays(absl::Time now, ShardId shard) const {
  const auto found = stays_until_.find(shard);
  return found != stays_until_.end() && now < found->second;
}

// Returns true if it would be worth moving the shard, provided that the other node is idle.
bool LoadBalance::MayGive(absl::Time now, const ClusterState& map, ShardId shard) const {
  return Leads(map, shard) && !Stays(now, shard) && map.shards[shard].isr.size() > 1 &&
         loads_.Of(shard) >= kWorthMoving && MoveGains(loads_.Total(now, map), 0, loads_.Of(shard));
}

LoadMessage LoadBalance::OfferOf(absl::Time now, const ClusterState& map, LoadMessage::Kind kind,
                                 ShardId shard) const {
  return {kind, LoadInMessage(loads_.Total(now, map)), shard, map.shards[shard].epoch,
          LoadInMessage(loads_.Of(shard))};
}

// ---- Moves because of load

LoadEffects LoadBalance::OnMeasured(absl::Time now, const ClusterState& map,
                                    const LoadMeasurement& measured) {
  const bool busy = loads_.Add(now, map, measured) >= kBusy;
  const ReplicaSet before = std::exchange(others_, OtherHostingNodes(map, self_));
  const bool counts =
      busy && others_ == before && map.IsUp(self_) && IsCalm(map, self_, measured_version_);
  measured_version_ = map.version;
  busy_periods_ = counts ? std::min(busy_periods_ + 1, kBusyPeriods) : 0;
  attempt_.reset();
  std::erase_if(peers_, [&](const auto& peer) { return map.FindBoot(peer.first) == nullptr; });
  std::erase_if(stays_until_, [now](const auto& stay) { return stay.second <= now; });

  LoadEffects out;
  if (busy_periods_ < kBusyPeriods) return out;
  const auto may_give = [&](ShardId shard) { return MayGive(now, map, shard); };
  if (std::ranges::none_of(loads_.shards(), may_give)) return out;
  attempt_ = Attempt();
  const LoadMessage question{LoadMessage::Kind::kQuestion, LoadInMessage(loads_.Total(now, map))};
  for (ReplicaId node : others_) out.send.emplace_back(node, question);
  return out;
}

LoadEffects LoadBalance::OnMessage(absl::Time now, const ClusterState& map, ReplicaId from,
                                   const LoadMessage& message) {
  using enum LoadMessage::Kind;
  LoadEffects out;
  if (!map.IsUp(from)) return out;
  peers_[from].takes_part = true;
  if (message.kind == kAcceptForLoad || message.kind == kAcceptForCount) {
    OnAccepted(now, map, from, message, out);
  } else if (message.kind != kReport) {
    out.send.emplace_back(from, ReplyTo(now, map, from, message));
  } else if (attempt_ && !attempt_->offered && Contains(others_, from)) {
    attempt_->reports[from] = message.load;
    // Offer a shard only after all other nodes have reported their loads. If a node has not, moving
    // is unwise. That node may be failing. Or it may not balance by load, and would then undo the
    // move to even out the number of primaries per node.
    if (attempt_->reports.size() == others_.size()) OfferBest(now, map, out);
  }
  return out;
}

// Offers the shard whose move leaves the least load on the busier of the two workers. If there are
// several such moves, prefers the node with less load.
void LoadBalance::OfferBest(absl::Time now, const ClusterState& map, LoadEffects& out) {
  const ReplicaNodes replica_nodes(map);
  const WorkerShare here = loads_.Total(now, map);
  std::optional<std::tuple<WorkerShare, WorkerShare, ShardId, ReplicaId>> best;
  for (ShardId shard : loads_.shards()) {
    if (!MayGive(now, map, shard)) continue;
    const WorkerShare load = loads_.Of(shard);
    for (const auto& [node, there] : attempt_->reports) {
      if (!MoveGains(here, there, load) || !CanTakeOver(map, replica_nodes, shard, node)) continue;
      const std::tuple rank(std::max(here - load, there + load), there, shard, node);
      if (!best || rank < *best) best = rank;
    }
  }
  if (!best) return attempt_.reset();
  const auto [highest, there, shard, node] = *best;
  attempt_->offered = WantedMove{shard, self_, node};
  out.send.emplace_back(node, OfferOf(now, map, LoadMessage::Kind::kOfferForLoad, shard));
}

// Answers another node that asks for this worker's load, or offers to hand a shard over. This
// worker accepts a shard only if its own present load allows it, so several busy nodes cannot all
// give their shards to one idle node.
LoadMessage LoadBalance::ReplyTo(absl::Time now, const ClusterState& map, ReplicaId from,
                                 const LoadMessage& message) {
  using enum LoadMessage::Kind;
  LoadMessage reply{kReport, LoadInMessage(loads_.Total(now, map) + loads_.rise())};
  if (message.kind == kQuestion || message.shard >= map.shards.size()) return reply;
  const ShardEntry& entry = map.shards[message.shard];
  if (entry.primary != from || entry.epoch != message.epoch) return reply;
  // Leave the offered shard out of this worker's load. If this worker has accepted the same offer
  // before, the shard would otherwise count twice.
  const WorkerShare here = loads_.TotalWithout(now, map, message.shard) + loads_.rise();
  const WorkerShare shard_load = ShardLoadIn(message);
  const bool for_load = message.kind == kOfferForLoad;
  const bool accepts =
      for_load ? MoveGains(message.load, here, shard_load) && IsCalm(map, from, map.version)
               : MoveIsHarmless(message.load, here, shard_load);
  if (!accepts) return reply;
  loads_.Expect(now, message.shard, shard_load);
  if (for_load) stays_until_[message.shard] = now + kStay;
  return {for_load ? kAcceptForLoad : kAcceptForCount, LoadInMessage(here), message.shard,
          message.epoch, LoadInMessage(shard_load)};
}

void LoadBalance::OnAccepted(absl::Time now, const ClusterState& map, ReplicaId from,
                             const LoadMessage& message, LoadEffects& out) {
  const ShardId shard = message.shard;
  if (!Leads(map, shard) || map.shards[shard].epoch != message.epoch) return;
  if (message.kind == LoadMessage::Kind::kAcceptForCount) {
    return out.moves_for_count.push_back({shard, self_, from});
  }
  const std::optional<WantedMove> offered = attempt_ ? attempt_->offered : std::nullopt;
  if (!offered || offered->shard != shard || offered->to != from) return;
  attempt_.reset();
  if (OtherHostingNodes(map, self_) != others_ || !IsCalm(map, self_, measured_version_)) return;
  busy_periods_ = kBusyPeriods - kPeriodsBetweenMoves;
  stays_until_[shard] = now + kOfferAgain;
  out.move_for_load = {shard, from, ShardLoadIn(message), loads_.Total(now, map), message.load};
}

// ---- Moves that even out the numbers of primaries

LoadEffects LoadBalance::OnPlannedMoves(absl::Time now, const ClusterState& map,
                                        std::span<const WantedMove> planned) {
  LoadEffects out;
  std::set<ShardId> taken;
  for (const WantedMove& move : planned) taken.insert(move.shard);
  const bool drains = !map.IsUp(self_);
  for (WantedMove move : planned) {
    if (move.from != self_ || move.shard % workers_ != worker_) continue;
    const bool matters = loads_.Of(move.shard) > kLight || Stays(now, move.shard);
    if (matters && !drains) {
      if (!Leads(map, move.shard)) continue;
      move.shard = LeastBusy(now, map, move, taken);
      taken.insert(move.shard);
    }
    if (drains || loads_.Of(move.shard) <= kLight) {
      out.moves_for_count.push_back(move);
    } else if (!Stays(now, move.shard)) {
      const auto offer = OfferOf(now, map, LoadMessage::Kind::kOfferForCount, move.shard);
      out.send.emplace_back(move.to, offer);
      if (IgnoresOffers(now, move.to)) out.moves_for_count.push_back(move);
    }
  }
  return out;
}

// Returns the least busy shard whose primary can move to `move.to` in place of `move.shard`. The
// result may be `move.shard` itself. A shard that has recently moved because of its load is chosen
// only if there is no other.
ShardId LoadBalance::LeastBusy(absl::Time now, const ClusterState& map, const WantedMove& move,
                               const std::set<ShardId>& taken) const {
  const ReplicaNodes replica_nodes(map);
  const auto rank = [&](ShardId shard) { return std::pair(Stays(now, shard), loads_.Of(shard)); };
  const size_t shard_set = map.RoleOf(move.shard);
  const ShardId first = map.FirstShardOf(shard_set);
  ShardId best = move.shard;
  for (ShardId shard = first; shard < first + map.roles[shard_set].shards; ++shard) {
    if (!Leads(map, shard) || taken.contains(shard) || rank(shard) >= rank(best)) continue;
    if (CanTakeOver(map, replica_nodes, shard, move.to)) best = shard;
  }
  return best;
}

// Called whenever this worker offers `node` a shard to even out the numbers of primaries. Returns
// true if the first such offer is kOfferPatience old, and `node` has never sent a LoadMessage.
bool LoadBalance::IgnoresOffers(absl::Time now, ReplicaId node) {
  Peer& peer = peers_[node];
  peer.first_offer = std::min(peer.first_offer, now);
  return !peer.takes_part && now >= peer.first_offer + kOfferPatience;
}

}  // namespace troupe
