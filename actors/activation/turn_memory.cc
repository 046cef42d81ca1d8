#include "troupe/actors/activation/turn_memory.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/channels/congestion.h"
#include "troupe/actors/channels/held_letter.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Returns true if letters pile up for the actor. It may then grow by as much as each letter frees.
// Otherwise the letters could never run, and would keep the memory full.
bool IsCongested(const ActorSelf& self) {
  const Congestion& congestion = self.worker.congestion();
  return !congestion.empty() && congestion.Has(Congestion::OfActor(self.id));
}

// Returns the memory level from which the turn is undone, or nullopt if it never is.
std::optional<MemoryLevel> LevelThatUndoes(const Turn& turn, int64_t growth_bytes) {
  const bool of_a_call = turn.kind == TurnKind::kCall;
  if (growth_bytes < 0) return std::nullopt;
  // Without growth, only the stored answer for a client takes memory. A one-way call even frees its
  // letter.
  if (growth_bytes == 0) {
    if (!of_a_call || turn.unattended) return std::nullopt;
    return MemoryLevel::kExhausted;
  }
  // A call that has not waited is refused first, because undoing it leaves no trace. Other turns
  // have done more work, or have no caller who could give up.
  return of_a_call && !turn.waits ? MemoryLevel::kFull : MemoryLevel::kOverfull;
}

WorkerMemory::Code MethodOfTurn(const ActorSelf& self, const Turn& turn) {
  return {self.id.type, turn.code.occasion().place};
}

kj::Exception NoMemoryForTurn(const ActorSelf& self, const std::string& what,
                              const std::string& why) {
  return Overloaded(absl::StrCat("the turn of ", self.Name(), what, ": ", why),
                    ErrorCode::kMemoryFull);
}

}  // namespace

// A few one-way calls do not count as growth, so that an actor can still tell another one to erase
// itself. But they all count if the turn would multiply letters that already pile up.
size_t GrowthByLetters(const Turn& turn) {
  constexpr size_t kUncountedBytes = 2 << 10;
  if (turn.met_congestion && turn.letters.size() > 1) return turn.letter_bytes;
  return std::max(turn.letter_bytes, kUncountedBytes) - kUncountedBytes;
}

std::string WhyNoRoomForCall(const ActorSelf& self, const KeptState& kept) {
  std::string why = self.shard.space.WhyNoRoom();
  constexpr auto level = MemoryLevel::kFull;
  // An actor with a change in this epoch exists, even if the store does not have it yet.
  if (why.empty() && self.type.state && kept.batch <= 1 && self.worker.memory().MayRefuse(level) &&
      !self.shard.commits.store().Has(self.id) && !IsCongested(self))
    why = self.shard.space.WhyNoMemory(level);
  return why;
}

std::unique_ptr<kj::Exception> WhyTurnIsPutOff(const ActorSelf& self, const KeptState& kept) {
  WorkerMemory& memory = self.worker.memory();
  const WorkerMemory::Code method = MethodOfTurn(self, *kept.turn);
  const bool overgrown = memory.HasOvergrown(method);
  const bool oversized = self.parts != nullptr && memory.HasOversized(method);
  if (!overgrown && !oversized) return nullptr;
  if (kept.begun != nullptr) return nullptr;  // A replay may have had its effect already.
  std::string why = overgrown ? self.shard.space.WhyNoMemory(MemoryLevel::kOverfull) : "";
  if (why.empty() && oversized) why = self.parts->row_limits.WhyTooLarge(*self.parts);
  if (why.empty()) return nullptr;
  return std::make_unique<kj::Exception>(NoMemoryForTurn(self, " is put off", why));
}

void CheckSizeOfActor(const ActorSelf& self, const KeptState& kept) {
  if (self.parts == nullptr || !kept.open()) return;
  const Turn& turn = *kept.turn;
  const bool leaves_no_trace =
      turn.kind == TurnKind::kCall && !turn.unattended && !kept.has_effects();
  const std::string why = self.parts->row_limits.WhyNoGrowth(
      *self.parts, leaves_no_trace ? RowLimits::kForCalls : RowLimits::kForAllTurns);
  if (why.empty()) return;
  if (kept.has_effects()) return self.worker.memory().NoteOversize(MethodOfTurn(self, turn));
  Throw(NoMemoryForTurn(self, " has been undone", why));
}

void CheckGrowth(const ActorSelf& self, const KeptState& kept, int64_t growth_bytes) {
  const Turn& turn = *kept.turn;
  growth_bytes += GrowthByLetters(turn);
  if (turn.call.get() != nullptr && IsToldLetter(turn.call->header().id) && IsCongested(self))
    growth_bytes -= static_cast<int64_t>(sizeof(HeldLetter) + turn.call->params().size_bytes());
  const std::optional<MemoryLevel> level = LevelThatUndoes(turn, growth_bytes);
  const std::string why = level ? self.shard.space.WhyNoMemory(*level) : "";
  if (why.empty()) return;
  // Undoing a turn with an effect would leave it half done. So its changes stay, and the next runs
  // of its method are refused instead.
  if (kept.has_effects()) return self.worker.memory().NoteOvergrowth(MethodOfTurn(self, turn));
  const std::string needs =
      growth_bytes == 0 ? "room for its answer" : absl::StrCat(growth_bytes, " more bytes");
  Throw(NoMemoryForTurn(self, " has been undone, because it needs " + needs, why));
}

std::optional<absl::Time> CopyPacer::WaitUntil(const ActorSelf& self, const KeptState& kept,
                                               const ActorObject& object, const InboundCall* next) {
  // The limit for unanswered calls is enough to limit the copies of states of this size.
  constexpr size_t kSmallStateBytes = 2 << 10;
  // An object that was loaded for a call must not wait again, or many loaded objects would wait,
  // and take memory, at the same time.
  if (object.ready() && std::exchange(load_was_counted_, false)) return std::nullopt;
  WorkerMemory& memory = self.worker.memory();
  const bool counts = memory.level() >= MemoryLevel::kLow && kept.state.size() > kSmallStateBytes;
  // A read saves nothing, so it waits only if it has to load a large state.
  if (next != nullptr && self.IsRead(*next) && (object.ready() || !counts)) return std::nullopt;
  const auto until = memory.WaitToCopy(self.worker.slice().asked(), counts ? kept.state.size() : 0);
  load_was_counted_ = counts && !until && !object.ready();
  return until;
}

}  // namespace troupe
