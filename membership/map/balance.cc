#include "troupe/membership/map/balance.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>

#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

// To even out the load, replicas move only if the numbers of replicas on two nodes differ by more
// than a tenth of a node's share. Smaller differences are not worth the cost of copying.
constexpr size_t kToleratedPart = 10;

// How many replicas of the shards of one shard set a node holds. Moves that are under way or
// planned count as done.
struct Holder {
  const NodeEntry* node = nullptr;
  size_t types = 0;  // How many actor types of the set the node hosts. If 0, it gets no replicas.
  size_t replicas = 0;
  bool full = false;  // True if no shard is left whose replica could usefully move to this node.
  // True if the set is durable, and the node's disk is nearly full.
  bool lacks_room = false;
};

// How many replicas of shards a node receives now, and how many it sends to other nodes. A replica
// is sent by the shard's primary.
struct Transfers {
  size_t in = 0;
  size_t out = 0;
};
using TransfersByNode = std::map<ReplicaId, Transfers>;

// Plans the moves of replicas within one shard set, whose shards are [first_, end_).
class ShardSetBalance {
 public:
  ShardSetBalance(const ClusterState& state, const ReplicaNodes& replica_nodes, size_t role,
                  size_t at_once, TransfersByNode& transfers, Balance& out)
      : state_(state),
        replica_nodes_(replica_nodes),
        first_(state.FirstShardOf(role)),
        end_(first_ + state.roles[role].shards),
        wanted_(
            std::min<size_t>(state.config.replicas, CountHostingNodes(state, replica_nodes, role))),
        at_once_(at_once),
        transfers_(transfers),
        out_(out) {}

  void Plan() {
    CountReplicas();
    FinishMoves();
    if (AwaitsANode()) return;
    while (BeginMove()) {
    }
    for (const auto& [replica, holder] : holders_) {
      const size_t due = share_ - std::min(share_, tolerated_ / 2);
      if (holder.types > 0 && !holder.lacks_room && holder.replicas < due)
        out_.missing += due - holder.replicas;
    }
  }

 private:
  Holder* Find(ReplicaId replica) {
    auto at = holders_.find(replica);
    return at == holders_.end() ? nullptr : &at->second;
  }

  // Returns the replicas of a set that are on `up` nodes.
  ReplicaSet Up(const ReplicaSet& set) const {
    ReplicaSet up;
    for (ReplicaId replica : set) {
      if (replica_nodes_.IsUp(replica)) up.push_back(replica);
    }
    return up;
  }

  // Returns true if the numbers of replicas are about to change, because a node is away for a
  // while.
  bool AwaitsANode() const {
    const auto shards = std::span(state_.shards).subspan(first_, end_ - first_);
    return std::ranges::any_of(state_.nodes, &NodeEntry::stopping) ||
           std::ranges::any_of(shards, [](const auto& shard) { return !shard.reserved.empty(); });
  }

  void CountReplicas() {
    for (const NodeEntry& node : state_.nodes) {
      if (node.state != NodeState::kUp) continue;
      Holder holder;
      holder.node = &node;
      holder.types = replica_nodes_.TypesAt(node.boot, first_);
      holder.full = holder.lacks_room = replica_nodes_.LacksRoom(node.boot, first_);
      holders_.emplace(node.boot, holder);
      if (holder.types > 0 && !node.zone.empty()) zones_.insert(node.zone);
    }
    size_t total = 0;
    for (ShardId id = first_; id < end_; ++id) {
      const ShardEntry& shard = state_.shards[id];
      stable_.push_back(shard.state == ShardState::kActive && shard.learners.empty() &&
                        shard.isr.size() == wanted_ && Up(shard.isr).size() == wanted_);
      if (shard.state != ShardState::kActive) continue;
      for (ReplicaId replica : Union(shard.isr, shard.learners)) {
        if (Holder* holder = Find(replica)) ++holder->replicas, ++total;
      }
    }
    const size_t hosting_nodes = std::count_if(
        holders_.begin(), holders_.end(), [](const auto& entry) { return entry.second.types > 0; });
    share_ = total / std::max<size_t>(1, hosting_nodes);
    tolerated_ = std::max<size_t>(1, share_ / kToleratedPart);
  }

  // Returns in how many zones the replicas in `set` would be, with `added` and without `removed`. A
  // node without a zone counts as a zone of its own. Returns 0 if the nodes are in fewer than two
  // zones.
  size_t Spread(const ReplicaSet& set, ReplicaId added, ReplicaId removed) const {
    if (zones_.size() < 2) return 0;
    std::set<std::string_view> zones;
    size_t without = 0;
    auto count = [&](ReplicaId replica) {
      if (replica == 0 || replica == removed) return;
      const std::string& zone = replica_nodes_.Node(replica)->zone;
      if (zone.empty()) ++without;
      if (!zone.empty()) zones.insert(zone);
    };
    std::for_each(set.begin(), set.end(), count);
    count(added);
    return zones.size() + without;
  }

  // Chooses the replica to remove from a shard that has one replica too many. Returns 0 if none
  // should be removed now. Never chooses the primary, because its removal would interrupt calls.
  // Prefers a replica on a disk that is nearly full, then a replica in a zone that has another
  // replica of the shard, then a replica on a node that hosts fewer actor types, then a replica on
  // the fullest node.
  ReplicaId Leaver(const ShardEntry& shard, const ReplicaSet& present) {
    ReplicaId best = 0;
    std::tuple<bool, size_t, size_t, size_t> best_rank;
    for (ReplicaId replica : shard.isr) {
      const Holder* holder = Find(replica);
      if (holder == nullptr || replica == shard.primary) continue;
      const std::tuple rank(holder->lacks_room, Spread(present, 0, replica),
                            SIZE_MAX - holder->types, holder->replicas);
      if (best != 0 && rank <= best_rank) continue;
      best = replica;
      best_rank = rank;
    }
    // With one replica per shard, the replica to remove is the one on the fuller node. That may be
    // the primary, which must not be removed. In that case remove nothing yet, and wait until the
    // other replica has become the primary.
    const bool waits = wanted_ == 1 && best != 0 && Find(shard.primary) != nullptr &&
                       Find(best)->replicas < Find(shard.primary)->replicas;
    // If the primary's disk is nearly full, the shard needs min_isr other replicas to keep growing.
    // Do not remove one of those.
    const bool needed = best != 0 && !Find(best)->lacks_room &&
                        replica_nodes_.LacksRoom(shard.primary, first_) &&
                        present.size() - 2 < state_.min_isr(first_);
    return waits || needed ? 0 : best;
  }

  // Finishes the moves that are under way. While a replica of a shard moves, the shard has more
  // replicas than wanted. Removes one of them once enough other replicas are in sync.
  void FinishMoves() {
    for (ShardId id = first_; id < end_; ++id) {
      const ShardEntry& shard = state_.shards[id];
      if (shard.state != ShardState::kActive) continue;
      const ReplicaSet present = Up(Union(shard.isr, shard.learners));
      if (present.size() <= wanted_) continue;
      const ReplicaId leaver = Leaver(shard, present);
      if (leaver == 0) continue;
      --Find(leaver)->replicas;
      const bool in_sync = Up(shard.isr).size() > wanted_;
      out_.under_way.push_back({id, leaver, in_sync ? 0 : shard.learners.front()});
      if (!in_sync) continue;
      out_.commands.push_back(AlterIsr{id, shard.primary, shard.epoch, shard.isr_version,
                                       Difference(shard.isr, {leaver})});
    }
  }

  // Plans one more replica of a shard for the node that has the fewest replicas and can take one.
  // Returns false if there is no such node.
  bool BeginMove() {
    Holder* taker = nullptr;
    for (auto& [replica, holder] : holders_) {
      const bool takes = holder.types > 0 && !holder.full && transfers_[replica].in < at_once_;
      if (takes && (taker == nullptr || holder.replicas < taker->replicas)) taker = &holder;
    }
    if (taker == nullptr) return false;
    const std::optional<ReplicaMove> move = BestFor(*taker);
    if (!move.has_value()) {
      taker->full = true;
      return true;
    }
    const ShardEntry& shard = state_.shards[move->shard];
    --Find(move->from)->replicas;
    ++taker->replicas;
    ++transfers_[move->to].in;
    ++transfers_[shard.primary].out;
    stable_[move->shard - first_] = false;
    out_.commands.push_back(AddLearner{move->shard, shard.epoch, move->to});
    return true;
  }

  // Returns true if a replica should move from one node to the other: for a better spread over
  // zones, because `from` hosts no actor types of the set, or to even out the numbers of replicas.
  // A replica never moves to a node that hosts fewer actor types.
  bool Helps(const Holder& from, const Holder& to, size_t spread_before,
             size_t spread_after) const {
    if (to.types < from.types || spread_after < spread_before) return false;
    return spread_after > spread_before || from.types == 0 ||
           from.replicas > to.replicas + tolerated_;
  }

  // Returns the most useful move of a replica to `taker`, or nothing if no move helps.
  std::optional<ReplicaMove> BestFor(const Holder& taker) {
    const ReplicaId to = taker.node->boot;
    std::optional<ReplicaMove> best;
    std::tuple<size_t, size_t, uint64_t> best_rank;
    for (ShardId id = first_; id < end_; ++id) {
      const ShardEntry& shard = state_.shards[id];
      if (!stable_[id - first_] || Contains(shard.isr, to)) continue;
      if (transfers_[shard.primary].out >= at_once_) continue;
      const size_t before = Spread(shard.isr, 0, 0);
      for (ReplicaId replica : shard.isr) {
        const Holder& from = *Find(replica);
        const size_t after = Spread(shard.isr, to, replica);
        if (replica == shard.primary && wanted_ > 1) continue;
        if (!Helps(from, taker, before, after)) continue;
        const std::tuple rank(after - before, from.replicas, PlacementScore(id, taker.node->name));
        if (best.has_value() && rank <= best_rank) continue;
        best = ReplicaMove{id, replica, to};
        best_rank = rank;
      }
    }
    return best;
  }

  const ClusterState& state_;
  const ReplicaNodes& replica_nodes_;
  const ShardId first_;
  const ShardId end_;
  const size_t wanted_;  // How many replicas each shard should have.
  const size_t at_once_;
  TransfersByNode& transfers_;  // Shared by the plans of all shard sets.
  Balance& out_;
  std::map<ReplicaId, Holder> holders_;
  std::set<std::string> zones_;
  // For each shard of the set: true if all its replicas are there and in sync, and none is moving.
  std::vector<bool> stable_;
  size_t share_ = 0;  // Replicas per node if all nodes had the same number.
  // Two nodes may differ by this many replicas.
  size_t tolerated_ = 1;
};

}  // namespace

Balance PlanBalance(const ClusterState& state, size_t at_once) {
  Balance balance;
  const ReplicaNodes replica_nodes(state);
  TransfersByNode transfers;
  for (const ShardEntry& shard : state.shards) {
    for (ReplicaId replica : shard.learners) {
      ++transfers[replica].in;
      ++transfers[shard.primary].out;
    }
  }
  for (size_t role = 0; role < state.roles.size(); ++role) {
    ShardSetBalance(state, replica_nodes, role, at_once, transfers, balance).Plan();
  }
  return balance;
}

}  // namespace troupe
