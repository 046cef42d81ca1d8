// LocalShard: exports its actors for `troupe backup`, and imports actors for `troupe restore`.
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/node/local_shard.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// How long the shard stays paused after each request for a pause. `troupe backup` repeats the
// request. The time is short, so that the shard soon continues if the command is killed.
constexpr absl::Duration kPause = absl::Seconds(2);

// The note of a restore is stored as a row that belongs to no actor, so that it is replicated and
// written to disk, but not counted as an actor.
ActorId NoteId() { return RowId{{0, ""}, 1}.Encode(); }

// Returns true if the store already has everything that `imported` contains.
bool IsImported(const ActorStore& store, const ActorId& actor, const ActorImport& imported) {
  for (const auto& [id, row] : imported.rows.list()) {
    const StoredActor* stored = store.Find(RowId{actor, id}.Encode());
    if (stored == nullptr || *stored->state != *row) return false;
  }
  if (imported.actor == nullptr) return true;
  const StoredActor* stored = store.Find(actor);
  const auto tables = [](const SharedAgenda& agenda) { return agenda ? agenda->tables : 0; };
  return stored != nullptr && *stored->state == *imported.actor->state &&
         tables(stored->duties.agenda) == tables(imported.actor->duties.agenda);
}

// Converts an actor from a backup into a change that the shard can replicate. `stored` is the
// actor's present data in the shard, or null.
ActorChange ChangeOfImport(const ActorImport& imported, const StoredActor* stored) {
  ActorChange change;
  change.rows = imported.rows;
  if (imported.actor == nullptr) {
    // This request has only rows, and the actor's state comes in a later request. Set the
    // flag `called` only so that the shard does not delete the actor as empty in the meantime.
    change.turn = change.oldest_repeatable = stored == nullptr ? 0 : stored->turn;
    change.called = true;
    return change;
  }
  const ActorUpdate& update = *imported.actor;
  change.state = update.state;
  change.records = update.records;
  change.turn = change.oldest_repeatable = update.turn;
  change.resume = update.resume;
  change.called = update.called;
  change.duties.agenda = update.duties.agenda;
  return change;
}

}  // namespace

void LocalShard::Export(kj::Own<InboundCall> call) {
  const absl::Time now = host_.clock().Now();
  capnp::FlatArrayMessageReader reader(call->params().words());
  const auto request = reader.getRoot<wire::ExportRequest>();
  if (request.isWriteNote()) return WriteRestoreNote(request.getWriteNote().cStr(), kj::mv(call));
  if (closed() && !request.isReadNote()) return call->Finish(Failed(WhyClosed()));
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::ExportAnswer>();
  absl::Status done;
  size_t open_checkpoints = 0;
  switch (request.which()) {
    case wire::ExportRequest::PAUSE:
      export_.Pause(now + kPause);
      open_checkpoints = SecureCheckpoints();
      worker_.MarkDue(shard_);
      break;
    case wire::ExportRequest::RESUME:
      EndPause();
      break;
    case wire::ExportRequest::COPY:
      out.setExport(export_.Copy(now));
      ForgetDeadline();  // The actors that Copy() has unpacked must be packed again.
      break;
    case wire::ExportRequest::PAGE:
      done =
          export_.GetPage(now, request.getPage().getExport(), request.getPage().getNumber(), out);
      break;
    case wire::ExportRequest::READ_NOTE:
    case wire::ExportRequest::WRITE_NOTE:
      out.setNote(restore_note_.c_str());
      break;
  }
  if (!done.ok()) return call->Finish(Failed(std::string(done.message())));
  const Version position = replica_.position();
  out.getPosition().setEpoch(position.epoch);
  out.getPosition().setSeq(position.seq);
  out.getPosition().setIsQuiet(open_checkpoints == 0 && !Busy() && answers_.waiting.empty() &&
                               export_.IsQuiet());
  call->Finish(Payload::Of(message));
}

void LocalShard::EndPause() {
  export_.EndPause();
  activations_.OnPauseEnded();
  Unpark();
}

// ---- Restores (P6.23)

void LocalShard::LoadRestoreNote() {
  const StoredActor* note = replica_.store().Find(NoteId());
  restore_note_ = note == nullptr ? "" : *note->state;
}

// Closes the shard, or opens it if `note` is empty.
void LocalShard::WriteRestoreNote(std::string note, kj::Own<InboundCall> call) {
  ActorChange change;
  change.removed = note.empty();
  change.state = std::make_shared<const std::string>(note);
  change.records.whole = true;
  Stage(NoteId(), std::move(change));
  Hold(NoteId(), HoldKind::kAnswer, HoldScope::kActor, {}, [call = kj::mv(call)](bool ok) mutable {
    if (ok) call->Finish(EmptyResults());
  });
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

// Stores an actor with the state that it has in a backup made by `troupe backup`, or some of its
// rows. The answer waits until all in-sync copies have them. The actor starts when the
// shard is opened.
void LocalShard::Import(kj::Own<InboundCall> call) {
  if (!closed()) {
    return call->Finish(
        Disconnected(absl::StrCat("shard ", shard_, " was opened during the restore")));
  }
  const ActorId actor = call->header().actor;
  const auto read = DecodeImport(actor, call->params(), host_.clock().Now());
  if (!read.ok()) return call->Finish(Failed(std::string(read.status().message())));
  const StoredActor* stored = replica_.store().Find(actor);
  // After a failover, the same import may be sent again, although the actor is stored already. So
  // an actor that has the same state is no error.
  const bool same = IsImported(replica_.store(), actor, *read);
  const bool has_state = stored != nullptr && !stored->state->empty();
  if (has_state && !same) {
    return call->Finish(
        Failed(absl::StrCat(worker_.NameOf(actor), " has another state in this cluster already")));
  }
  // The actor has no stored state, but is active, because somebody has called it. Its object does
  // not know the state to be imported, and could overwrite it. So first deactivate the actor. The
  // caller sends the import again.
  if (Activation* activation = activations_.Find(actor); activation != nullptr && !same) {
    activation->RetireIfIdle(host_.clock().Now(), Activation::Timers::kEndWithIt);
    lanes_.Refuse(call->header().lane);
    return call->Finish(Moved{worker_.map_version(), "the actor is being called"});
  }
  // A backup of a cluster that was full must fit into a cluster of the same size.
  if (const std::string why = WhyNoMemory(MemoryLevel::kOverfull); !same && !why.empty()) {
    return call->Finish(Overloaded(absl::StrCat(worker_.NameOf(actor), ": ", why)));
  }
  if (!same) Stage(actor, ChangeOfImport(*read, stored));
  Hold(actor, HoldKind::kAnswer, HoldScope::kActor, {}, [call = kj::mv(call)](bool ok) mutable {
    if (ok) call->Finish(EmptyResults());  // Dropping the call sends it back to its caller.
  });
}

}  // namespace troupe
