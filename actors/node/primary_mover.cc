#include "troupe/actors/node/primary_mover.h"

#include <vector>

namespace troupe {
namespace {

// After a new map, a draining node waits this long before it plans moves, because several maps
// often arrive shortly after each other.
constexpr absl::Duration kDrainDelay = absl::Milliseconds(10);
// After a new map, a node that is not draining waits this long before it plans moves that even out
// the load. These moves are not urgent, because no call waits for them.
constexpr absl::Duration kBalanceDelay = absl::Milliseconds(250);
constexpr absl::Duration kMovesAgain = absl::Milliseconds(250);

}  // namespace

PrimaryMover::PrimaryMover(Host& control, NodeWorkers& workers, kj::Function<NodeNow()> node)
    : control_(control),
      workers_(workers),
      node_(kj::mv(node)),
      alarm_(control, [this] { MoveNow(); }) {}

void PrimaryMover::OnNewMap() {
  alarm_.SetNoLaterThan(control_.clock().Now() + (node_().draining ? kDrainDelay : kBalanceDelay));
}

void PrimaryMover::MoveNow() {
  const auto [map, boot, draining] = node_();
  if (!map || !workers_.running()) return;
  const absl::Time now = control_.clock().Now();
  const std::vector<WantedMove> moves =
      draining ? planner_.MovesOfDrain(*map, boot, now) : planner_.MovesOfBalance(*map, boot, now);
  if (planner_.has_planned()) alarm_.SetNoLaterThan(now + kMovesAgain);
  if (!moves.empty()) workers_.MovePrimaries(moves);
}

}  // namespace troupe
