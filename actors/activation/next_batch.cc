#include "troupe/actors/activation/next_batch.h"

#include "troupe/actors/activation/kept_state.h"

namespace troupe {

void NextBatch::Stage(const ActorId& actor, ActorChange change) {
  ActorChange& older = staged[actor];
  if (change.state == nullptr) change.state = older.state;
  change.rows.Merge(std::move(older.rows));
  older = std::move(change);
}

bool NextBatch::Take(ActorSource::Take take, const ReplicaMutations& mutations) {
  std::map<ActorId, ActorChange> left_out;
  for (KeptState* kept : active) {
    if (kept == nullptr) continue;
    ActorChange change = kept->TakeChange();
    if (mutations.rows_outside_batch && !change.rows.empty())
      left_out[kept->id()] = {.books = change.books, .rows = std::exchange(change.rows, {})};
    if (mutations.exposed_left_behind && kept->has_local_calls && left_out.empty())
      left_out[kept->id()] = {.state = std::move(change.state), .books = change.books};
    staged.empty() ? take(kept->id(), std::move(change)) : Stage(kept->id(), std::move(change));
  }
  for (auto& [actor, change] : staged) take(actor, std::move(change));
  staged = std::move(left_out);
  active.clear();
  bytes = 0;
  return !staged.empty();
}

}  // namespace troupe
