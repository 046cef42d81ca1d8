// Activation: refuses or delays the turns for which a replica of the shard has no memory (P3.26).
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/activation.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/channels/congestion.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// A few one-way calls are no growth, so that an actor can still tell another one to erase. But
// letters must not multiply where they already wait.
size_t GrowthByLetters(const KeptState::OpenTurn& turn) {
  constexpr size_t kUncountedBytes = 2 << 10;
  if (turn.met_congestion && turn.letters.size() > 1) return turn.letter_bytes;
  return std::max(turn.letter_bytes, kUncountedBytes) - kUncountedBytes;
}

// Such an actor may grow by as much as its letters free, or they would keep the memory full.
bool IsCongested(const ActorSelf& self) {
  const Congestion& congestion = self.worker.congestion();
  return !congestion.empty() && congestion.Has(Congestion::OfActor(self.id));
}

}  // namespace

// Returns why a call that may change the actor must not even run, or an empty string. Whether a
// call grows is known only when it has run, except that one which gives an actor its first state
// does.
std::string Activation::WhyNoRoom() const {
  std::string why = self_.shard.WhyNoRoom();
  constexpr auto level = MemoryLevel::kFull;
  if (!why.empty() || !self_.type.state || kept_.batch > 1 ||
      !self_.worker.memory().MayRefuse(level))
    return why;
  return self_.shard.store().Has(self_.id) || IsCongested(self_) ? ""
                                                                 : self_.shard.WhyNoMemory(level);
}

// Returns true if the actor must wait before it loads or saves its state (P3.26). While there is
// enough memory, only growth counts (ActorObject::Save()), and any turn that is no read may grow.
bool Activation::PauseForMemory() {
  // The limit for unanswered calls is enough to limit the copies of states of this size.
  constexpr size_t kSmallStateBytes = 2 << 10;
  // An object that was loaded for a call must not wait again, or all objects would wait at once.
  if (object_.ready && std::exchange(loaded_in_pace_, false)) return false;
  WorkerMemory& memory = self_.worker.memory();
  const bool counts = memory.level() >= MemoryLevel::kLow && kept_.state->size() > kSmallStateBytes;
  const InboundCall* next = mailbox_.FirstCall();
  if (next != nullptr && self_.IsRead(*next) && (object_.ready || !counts)) return false;
  const auto until =
      memory.WaitToCopy(self_.worker.slice().asked(), counts ? kept_.state->size() : 0);
  if (until) failures_.WakeAt(*until);
  loaded_in_pace_ = counts && !until && !object_.ready;
  return until.has_value();
}

kj::Exception Activation::RefuseForMemory(const std::string& what, const std::string& why) {
  return Overloaded(absl::StrCat("the turn of ", self_.Name(), what, ": ", why),
                    ErrorCode::kMemoryFull);
}

// Refuses a turn before it runs, if it is likely to grow after an effect, when SaveTurn() can no
// longer refuse it. A replay must run, because it may have had that effect already.
std::unique_ptr<kj::Exception> Activation::WhyPutOff() {
  const WorkerMemory::Code code{self_.id.type, turn_->code.occasion().place};
  if (!self_.worker.memory().HasOvergrown(code) || kept_.begun != nullptr) return nullptr;
  const std::string why = self_.shard.WhyNoMemory(MemoryLevel::kOverfull);
  return why.empty() ? nullptr
                     : std::make_unique<kj::Exception>(RefuseForMemory(" is put off", why));
}

// Saves the actor's state for the running turn, unless that needs memory which a replica lacks
// (P3.26). A call that has not waited is refused first, because undoing it leaves no trace. Other
// turns have done more work, or have no caller who could give up.
kj::Maybe<kj::Exception> Activation::SaveTurn() {
  const auto admit = [this](int64_t growth_bytes) {
    const KeptState::OpenTurn& turn = *kept_.turn;
    growth_bytes += GrowthByLetters(turn);
    const bool of_a_call = turn.kind == TurnKind::kCall;
    if (IsCongested(self_)) growth_bytes -= turn_->frees_bytes;
    // A one-way call that does not grow frees its letter.
    if (growth_bytes < 0 || (growth_bytes == 0 && (!of_a_call || turn_->unattended))) return;
    const MemoryLevel level = growth_bytes == 0            ? MemoryLevel::kExhausted
                              : of_a_call && !turn_->waits ? MemoryLevel::kFull
                                                           : MemoryLevel::kOverfull;
    const std::string why = self_.shard.WhyNoMemory(level);
    if (why.empty()) return;
    if (kept_.has_effects()) {  // Undoing the turn would leave it half done.
      return self_.worker.memory().NoteOvergrowth({self_.id.type, turn.code.occasion().place});
    }
    kj::throwFatalException(
        RefuseForMemory(absl::StrCat(" has been undone, because it needs ",
                                     growth_bytes == 0 ? "room for its answer"
                                                       : absl::StrCat(growth_bytes, " more bytes")),
                        why));
  };
  return object_.Save(turn_->state_before ? *turn_->state_before : *kept_.state, admit);
}

}  // namespace troupe
