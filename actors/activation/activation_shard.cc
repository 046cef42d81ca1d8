#include "troupe/actors/activation/activation_shard.h"

#include "troupe/actors/activation/kept_state.h"

namespace troupe {

void NextBatch::Stage(const ActorId& actor, ActorChange change) {
  ActorChange& older = staged[actor];
  if (change.state == nullptr) change.state = older.state;
  change.rows.Merge(std::move(older.rows));
  older = std::move(change);
}

void NextBatch::Take(ActorSource::Take take) {
  for (KeptState* kept : active) {
    if (kept == nullptr) continue;
    ActorChange change = kept->TakeChange();
    staged.empty() ? take(kept->id(), std::move(change)) : Stage(kept->id(), std::move(change));
  }
  for (auto& [actor, change] : staged) take(actor, std::move(change));
  staged.clear();
  active.clear();
  bytes = 0;
}

}  // namespace troupe
