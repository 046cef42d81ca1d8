// LocalShard: stays closed, and takes actors, during `troupe restore` (P6.33).
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/shard/local_shard.h"

namespace troupe {
namespace {

// The note of a restore is stored as a row that belongs to no actor, so that it is replicated and
// written to disk, but not counted as an actor.
ActorId NoteId() { return RowId{{0, ""}, 1}.Encode(); }

}  // namespace

bool LocalShard::MayChange() const {
  return admitting_ && takes_calls() && replica_.Admit(CallKind::kMutating).ok() &&
         replica_.WhyNoRoom().empty();
}

bool LocalShard::Deactivate(const ActorId& actor) {
  Activation* activation = activations_.Find(actor);
  if (activation != nullptr)
    activation->RetireIfIdle(host_.clock().Now(), Activation::Timers::kEndWithIt);
  return activation != nullptr || cold_.IsLoading(actor);
}

void LocalShard::Store(const ActorId& actor, const StoredActor* stored) {
  if (stored != nullptr) next_batch.bytes += stored->state->size() + stored->books.size();
  next_batch.Stage(actor, stored == nullptr
                              ? ActorChange{.removed = true}
                              : ActorChange{.state = stored->state, .books = stored->books});
  next_batch.number = AskForBatch();
}

void LocalShard::AnswerWhenSafe(kj::Own<InboundCall> call, Payload results) {
  AnswerRead(kj::mv(call), std::move(results), {epoch(), next_batch.number});
}

void LocalShard::LoadRestoreNote() {
  const StoredActor* note = replica_.store().Find(NoteId());
  restore_note_ = note == nullptr ? "" : *note->state;
}

void LocalShard::WriteRestoreNote(std::string note, kj::Own<InboundCall> call) {
  const StoredActor stored{.state = std::make_shared<const std::string>(note)};
  Store(NoteId(), note.empty() ? nullptr : &stored);
  AnswerWhenSafe(kj::mv(call), EmptyResults());
  // The actors may start at once: no batch with their changes comes before the one with the note.
  const bool opens = closed() && note.empty();
  restore_note_ = std::move(note);
  if (opens) StartActors();
}

std::string LocalShard::WhyClosed() const {
  return absl::StrCat(
      "shard ", shard_,
      " is closed until `troupe restore` has put all actors in; if that command was "
      "interrupted, run it again");
}

}  // namespace troupe
