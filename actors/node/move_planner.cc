#include "troupe/actors/node/move_planner.h"

#include <algorithm>
#include <utility>

#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

// How many shards move at the same time: one in 64 to even out the load, one in 32 from each node
// that leaves, and always at least 4.
constexpr size_t kBalanceOneIn = 64;
constexpr size_t kDrainOneIn = 32;
constexpr size_t kMovesMin = 4;
constexpr size_t kStuckMax = 64;  // Limit for the extra moves that begin while others are stuck.
constexpr absl::Duration kStuck = absl::Seconds(2);
constexpr absl::Duration kDrainStuck = absl::Milliseconds(300);

size_t AtOnce(const ClusterState& map, size_t one_in) {
  return std::max(kMovesMin, map.shards.size() / one_in);
}

}  // namespace

std::vector<WantedMove> MovePlanner::MovesOfDrain(const ClusterState& map, Boot self,
                                                  absl::Time now) {
  const Copies copies(map);
  // Ranks the copies of a shard: a copy on a node that hosts more of the shard's types is better
  // (P3.16).
  auto rank = [&](ShardId shard, CopyId copy) {
    return std::pair(copies.TypesAt(copy, shard), PlacementScore(shard, copies.Node(copy)->name));
  };
  std::vector<WantedMove> moves;
  for (ShardId shard = 0; shard < map.shards.size(); ++shard) {
    const auto& entry = map.shards[shard];
    if (entry.primary != self) continue;
    CopyId best = 0;
    for (CopyId copy : entry.isr) {
      if (copy == self || !map.IsUp(copy)) continue;
      if (best == 0 || rank(shard, copy) > rank(shard, best)) best = copy;
    }
    if (best != 0) moves.push_back({shard, self, best});
  }
  moves.resize(std::min(moves.size(), AtOnce(map, kDrainOneIn) + StuckMoves(now, kDrainStuck)));
  NotePlanned(moves, now);
  return moves;
}

// All nodes plan the same moves. Each node then makes only the moves of its own primaries.
std::vector<WantedMove> MovePlanner::MovesOfBalance(const ClusterState& map, Boot self,
                                                    absl::Time now) {
  std::vector<WantedMove> moves =
      PlanMoves(map, AtOnce(map, kBalanceOneIn) + StuckMoves(now, kStuck));
  NotePlanned(moves, now);
  std::erase_if(moves, [self](const WantedMove& move) { return move.from != self; });
  return moves;
}

// Returns how many planned moves are stuck, that is, still pending after the time `after`. The
// usual cause is a shard whose actors are never all idle. The caller starts that many extra moves,
// so that stuck moves do not hold up the others.
size_t MovePlanner::StuckMoves(absl::Time now, absl::Duration after) const {
  const auto stuck = std::count_if(planned_.begin(), planned_.end(), [&](const auto& planned) {
    return now > planned.second + after;
  });
  return std::min(static_cast<size_t>(stuck), kStuckMax);
}

void MovePlanner::NotePlanned(const std::vector<WantedMove>& moves, absl::Time now) {
  std::map<ShardId, absl::Time> planned;
  for (const WantedMove& move : moves) {
    const auto before = planned_.find(move.shard);
    planned[move.shard] = before == planned_.end() ? now : before->second;
  }
  planned_ = std::move(planned);
}

}  // namespace troupe
