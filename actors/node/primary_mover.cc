#include "troupe/actors/node/primary_mover.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "troupe/membership/map/plan.h"

namespace troupe {
namespace {

struct MovePace {
  absl::Duration delay;  // How long after a new map the plan is made, because maps come in bursts.
  size_t one_in;         // One in this many shards may move at a time.
  absl::Duration stuck;  // A move that takes longer lets one more begin.
};
constexpr MovePace kBalancePace{absl::Milliseconds(250), 64, absl::Seconds(2)};
constexpr MovePace kDrainPace{absl::Milliseconds(10), 32, absl::Milliseconds(300)};
constexpr size_t kMovesMin = 4;
constexpr size_t kStuckMax = 64;
constexpr absl::Duration kMovesAgain = absl::Milliseconds(250);

}  // namespace

PrimaryMover::PrimaryMover(Host& control, NodeWorkers& workers, kj::Function<NodeNow()> node)
    : control_(control),
      workers_(workers),
      node_(kj::mv(node)),
      alarm_(control, [this] { MoveNow(); }) {}

void PrimaryMover::OnNewMap() {
  alarm_.SetNoLaterThan(control_.clock().Now() +
                        (node_().draining ? kDrainPace : kBalancePace).delay);
}

void PrimaryMover::MoveNow() {
  const auto [map, boot, draining] = node_();
  if (!map || !workers_.running()) return;
  const absl::Time now = control_.clock().Now();
  const MovePace& pace = draining ? kDrainPace : kBalancePace;
  auto before = std::exchange(planned_, {});
  const size_t stuck = std::ranges::count_if(
      before, [&](const auto& move) { return now > move.second + pace.stuck; });
  const size_t at_once =
      std::max(kMovesMin, map->shards.size() / pace.one_in) + std::min(stuck, kStuckMax);
  // All nodes that stay plan the same moves. Each makes those of its own primaries.
  std::vector<WantedMove> moves;
  for (const WantedMove& move : PlanMoves(*map, at_once, draining ? boot : 0)) {
    planned_.insert(*before.try_emplace(move.shard, now).first);
    if (move.from == boot) moves.push_back(move);
  }
  if (!planned_.empty()) alarm_.SetNoLaterThan(now + kMovesAgain);
  if (!moves.empty()) workers_.MovePrimaries(moves);
}

}  // namespace troupe
