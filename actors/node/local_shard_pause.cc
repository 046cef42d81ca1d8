// LocalShard: stands still for `troupe backup`, and stays closed during `troupe restore` (P6.23).
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/node/local_shard.h"

namespace troupe {
namespace {

// The note of a restore is stored as a row that belongs to no actor, so that it is replicated and
// written to disk, but not counted as an actor.
ActorId NoteId() { return RowId{{0, ""}, 1}.Encode(); }

}  // namespace

void LocalShard::Pause(absl::Time until) {
  paused_until_ = until;
  worker_.MarkDue(shard_);
}

void LocalShard::EndPause() {
  paused_until_.reset();
  activations_.OnPauseEnded();
  Unpark();
}

bool LocalShard::MayChange() const {
  return admitting_ && !paused() && replica_.Admit(CallKind::kMutating).ok() &&
         replica_.WhyNoRoom().empty();
}

bool LocalShard::Deactivate(const ActorId& actor) {
  Activation* activation = activations_.Find(actor);
  if (activation != nullptr)
    activation->RetireIfIdle(host_.clock().Now(), Activation::Timers::kEndWithIt);
  return activation != nullptr;
}

void LocalShard::Store(const ActorId& actor, std::optional<ActorChange> change,
                       kj::Own<InboundCall> call) {
  next_batch.bytes += change ? call->params().size_bytes() : 0;
  if (change) next_batch.Stage(actor, *std::move(change));
  Hold({next_batch.staged.contains(actor) ? AskForBatch()
                                          : replica_.BatchOf(store().VersionOf(actor))},
       [call = kj::mv(call)](bool ok) mutable {
         if (ok) call->Finish(EmptyResults());  // Dropping the call sends it back to its caller.
       });
}

void LocalShard::LoadRestoreNote() {
  const StoredActor* note = replica_.store().Find(NoteId());
  restore_note_ = note == nullptr ? "" : *note->state;
}

void LocalShard::WriteRestoreNote(std::string note, kj::Own<InboundCall> call) {
  ActorChange change;
  change.removed = note.empty();
  change.state = std::make_shared<const std::string>(note);
  Store(NoteId(), std::move(change), kj::mv(call));
  // The actors may start at once: no batch with their changes comes before the one with the note.
  const bool opens = closed() && note.empty();
  restore_note_ = std::move(note);
  if (!opens) return;
  StartActors();
  EndPause();
}

std::string LocalShard::WhyClosed() const {
  return absl::StrCat(
      "shard ", shard_,
      " is closed until `troupe restore` has put all actors in; if that command was "
      "interrupted, run it again");
}

}  // namespace troupe
