// Decides which turns are refused or delayed because a replica of the shard is short of memory
// (docs/protocol.md P3.26, and MemoryLevel in state/memory_budget.h).
//
// Whether a turn makes its actor grow is known only when it has run. So most turns run, and
// CheckGrowth() undoes them if necessary. The other functions handle the cases in which growth can
// be foreseen.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "kj/exception.h"
#include "troupe/actors/activation/actor_object.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_state.h"

namespace troupe {

// Returns how many bytes of a turn's one-way calls count as growth.
size_t GrowthByLetters(const Turn& turn);

// Returns why a call that may change the actor must not even begin, or an empty string. That is the
// case if the disk is full, or if the memory is full and the call would create the actor.
std::string WhyNoRoomForCall(const ActorSelf& self, const KeptState& kept);

// Returns the refusal for a turn that is about to run, or null. A turn is refused here if earlier
// runs of its method have grown after an effect, when CheckGrowth() could no longer undo them.
std::unique_ptr<kj::Exception> WhyTurnIsPutOff(const ActorSelf& self, const KeptState& kept);

// Called before the open turn is saved, whose state and rows would grow by `growth_bytes`. Throws
// OVERLOADED if the turn must be undone.
void CheckGrowth(const ActorSelf& self, const KeptState& kept, int64_t growth_bytes);

// Called before the unsaved rows of the open turn are saved. Throws OVERLOADED if the turn must be
// undone, because they make the actor too large (row_limits.h).
void CheckSizeOfActor(const ActorSelf& self, const KeptState& kept);

// Makes one actor wait before it loads or saves its state, if the actors of its worker have just
// copied too much (WorkerMemory::WaitToCopy()). While there is enough memory, only growth counts
// toward that limit, and ActorObject::Save() reports it.
class CopyPacer {
 public:
  // Returns nullopt if the actor's next turn may begin, and otherwise the time at which to ask
  // again. `next` is the call of that turn, or null.
  std::optional<absl::Time> WaitUntil(const ActorSelf& self, const KeptState& kept,
                                      const ActorObject& object, const InboundCall* next);

 private:
  bool load_was_counted_ = false;  // True from the load of the object until its first turn.
};

}  // namespace troupe
