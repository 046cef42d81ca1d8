// FindMoves(): finds out from the cluster's map which replicas and primaries are moving between
// nodes, and why.
#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "troupe/membership/map/balance.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/plan.h"
#include "troupe/ops/status/status_report.h"

namespace troupe {
namespace {

// At most this many moves of primaries are counted, because each further move costs a check of all
// shards.
constexpr size_t kPrimariesCounted = 1024;

}  // namespace

void FindMoves(const ClusterState& map, StatusReport& report) {
  using What = MoveRow::What;
  using Why = MoveRow::Why;
  const ReplicaNodes replica_nodes(map);
  std::map<std::tuple<What, Why, std::string>, uint64_t> counts;
  auto count = [&](What what, Why why, ReplicaId to) {
    if (const NodeEntry* node = replica_nodes.Node(to)) ++counts[{what, why, node->name}];
  };
  // With the limit 0, PlanBalance() plans no new moves, and only finds moves that are under way.
  const Balance balance = PlanBalance(map, 0);
  std::set<ShardId> balanced;
  for (const ReplicaMove& move : balance.under_way) balanced.insert(move.shard);
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ShardEntry& shard = map.shards[id];
    const bool drains = std::any_of(shard.isr.begin(), shard.isr.end(), [&](ReplicaId replica) {
      return !replica_nodes.IsUp(replica);
    });
    const Why why = balanced.contains(id) ? Why::kBalance : drains ? Why::kDrain : Why::kRepair;
    for (ReplicaId replica : Difference(shard.learners, shard.forked))
      count(What::kReplicas, why, replica);
  }
  for (const WantedMove& move : PlanMoves(map, kPrimariesCounted)) {
    count(What::kPrimaries, replica_nodes.IsUp(move.from) ? Why::kBalance : Why::kDrain, move.to);
  }
  for (const auto& [key, number] : counts) {
    report.moves.push_back({std::get<0>(key), std::get<1>(key), std::get<2>(key), number});
  }
  report.replicas_to_move = balance.missing;
}

}  // namespace troupe
