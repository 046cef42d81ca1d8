// Activation: erases the actor without running its code (docs/protocol.md P6.30). The call waits
// among those for parts, which run between turns, and not while the actor has a savepoint.
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/cluster_clock.h"

namespace troupe {
namespace {

kj::Exception IsErased(const std::string& call) {
  return Failed(absl::StrCat("Erased: ", call, " was ended by an erasure of its actor"),
                ErrorCode::kEnded);
}

}  // namespace

// An unfit actor cannot end its savepoint.
bool Activation::MayErase(const InboundCall& call) const {
  return IsErase(call.header()) && (kept_.agenda == nullptr || !kept_.agenda->has_savepoint());
}

// Only Look() calls this, so none of the actor's code is on the stack.
void Activation::EndTurnsForErasure(absl::Time now) {
  reads_.EndOverdue(now, absl::ZeroDuration(), IsErased);
  if (!self_.stopped && turn_ != nullptr && erasing())
    EndOpenTurn(IsErased(OpenTurn()), Dropped::kYes);
}

bool Activation::Erase() {
  const bool had_state = !kept_.state->empty();
  DropObject();
  BeginOwnTurn(TurnKind::kErase, place::kEnd, kept_.OwnTurnId(), {}, absl::InfiniteFuture());
  turn_->erases = true;
  if (unfit()) parts_->DeleteStoredRows();
  kj::Maybe<kj::Exception> failure;
  CloseTurn(failure);
  KJ_IF_MAYBE (e, failure) kj::throwFatalException(kj::mv(*e));

  if (parts_ != nullptr) parts_->SetFit();
  self_.supervisor = nullptr;
  self_.shard.OnErased(self_.id);
  if (cut_ != nullptr) EndCutTurn(IsErased(NameOfRun()));
  // The errors are stored, so that no call runs on the empty actor when it is retried.
  for (auto& entry : mailbox_.TakeAll()) {
    if (entry.call.get() == nullptr) continue;
    kj::Exception why = IsErased(self_.Describe(*entry.call));
    MarkAsDropped(*entry.call);
    if (entry.call->header().claim != nullptr || self_.IsRead(*entry.call)) {
      entry.call->Finish(kj::mv(why));
    } else {
      calls_.Answer(kj::mv(entry.call), kj::mv(why));
    }
  }
  return had_state;
}

// ---- Expiry (P6.31)

absl::Time Activation::LastUse() const {
  const absl::Time now = ClusterClock::Of(self_.host).Latest();
  return now - (self_.used ? absl::ZeroDuration() : self_.Now() - idle_since());
}

void Activation::NoteUse() {
  const auto& life = self_.type.options.expire_after;
  if (!kept_.was_dated && (!life || unfit())) return;  // Malformed books must stay as they are.
  if (turn_ != nullptr || tentative() || leaving()) return;
  const StoredActor* stored = self_.shard.store().Find(self_.id);
  if (stored == nullptr || stateless()) return;
  const BooksSummary books = BooksSummary::Of(stored->books);
  const bool outdated = books.life != life.value_or(absl::ZeroDuration()) ||
                        (life && LastUse() > books.used + *life / 16);
  if (outdated && self_.shard.MayChange()) kept_.MarkDirty();
}

void Activation::Expire() {
  if (unfit() || self_.worker.quarantine().Concerns(self_.id)) return;
  if (!ClusterClock::Of(self_.host).MayExpire()) return;  // The time may have jumped just now.
  if (self_.shard.HasDeadLetters(self_.id)) return;       // They wait for an operator.
  {
    const Pace before = std::exchange(pace_, Pace::kBusy);
    KJ_DEFER(pace_ = before);
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([this] { Erase(); })) {
      self_.host.log().Warning("an actor could not expire",
                               {{"actor", self_.Name()}, {"error", Words(*e)}});
    }
  }
  RunReady();
}

}  // namespace troupe
