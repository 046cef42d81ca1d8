// The loose ends of a turn: what has gone wrong in it although its code has succeeded. A turn that
// has had an effect is not undone for them, so each becomes a dead letter (docs/channels.md R7).
#pragma once

#include <vector>

#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/channels/dead_letters.h"

namespace troupe {

// Closes the tasks of a turn that ends. Returns a dead letter for each error that nobody has
// awaited, and for each recorded effect that an operator has allowed a replay to omit. Call it
// before the turn's journal is detached.
std::vector<DeadLetter> TakeLooseEnds(const ActorSelf& actor, const Turn& turn);

}  // namespace troupe
