#include "troupe/ops/backup/shard_backups.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/node/local_shard.h"
#include "troupe/actors/node/worker_control.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// How long the shard stays paused after each request for a pause. `troupe backup` repeats the
// request. The time is short, so that the shard soon continues if the command is killed.
constexpr absl::Duration kPause = absl::Seconds(2);
// Exports keep old states in memory. But a slow backup may read those of other nodes for long.
constexpr absl::Duration kUnaskedLimit = absl::Hours(1);
// A new backup drops the exports that are unused for this long, also of shards that have moved
// away.
constexpr absl::Duration kExportKept = absl::Minutes(1);

// Returns true if the store already has everything that `imported` contains.
bool IsImported(const ActorStore& store, const ActorId& actor, const ActorImport& imported) {
  for (const auto& [id, row] : imported.rows.list()) {
    const StoredActor* stored = store.Find(RowId{actor, id}.Encode());
    if (stored == nullptr || *stored->state != *row) return false;
  }
  if (imported.actor == nullptr) return true;
  const StoredActor* stored = store.Find(actor);
  return stored != nullptr && *stored->state == *imported.actor->state &&
         BooksSummary::Of(stored->books).agenda.tables == imported.actor->summary.agenda.tables;
}

// Converts an actor from a backup into a change that the shard can replicate. `stored` is the
// actor's present data in the shard, or null.
ActorChange ChangeOfImport(absl::Time now, const ActorImport& imported, const StoredActor* stored) {
  ActorChange change;
  change.rows = imported.rows;
  if (imported.actor == nullptr) {
    // This request has only rows, and the actor's state comes in a later request.
    if (stored != nullptr) change.books = stored->books;
    return change;
  }
  change.state = imported.actor->state;
  change.books = imported.actor->EncodeBooks(now);
  return change;
}

}  // namespace

void ShardBackups::ForgetUnused(absl::Time now) {
  if (now < asked_ + kUnaskedLimit) return;
  asked_ = absl::InfiniteFuture();
  for (auto& [shard, exports] : exports_) exports.ForgetUnused(now);
}

void ShardBackups::Export(LocalShard& shard, kj::Own<InboundCall> call) {
  const absl::Time now = asked_ = self_.Now();
  capnp::FlatArrayMessageReader reader(call->params().words());
  const auto request = reader.getRoot<wire::ExportRequest>();
  if (request.isWriteNote())
    return shard.WriteRestoreNote(request.getWriteNote().cStr(), kj::mv(call));
  const bool of_restore = request.isReadNote() || request.isReadTypes() || request.isAddOutline();
  if (shard.closed() && !of_restore) return call->Finish(Failed(shard.WhyClosed()));
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::ExportAnswer>();
  ShardExport& exports = exports_[shard.replica().shard()];
  absl::Status done;
  size_t open_checkpoints = 0;
  switch (request.which()) {
    case wire::ExportRequest::PAUSE:
      shard.Pause(now + kPause);
      open_checkpoints = shard.SecureCheckpoints();
      break;
    case wire::ExportRequest::RESUME:
      shard.EndPause();
      break;
    case wire::ExportRequest::COPY:
      for (auto& [id, earlier] : exports_) earlier.ForgetUnused(now - kExportKept);
      out.setExport(exports.Copy(
          shard.replica(), shard.runs_actors() ? &shard.channels().journals() : nullptr, now));
      shard.ForgetDeadline();  // The actors that Copy() has unpacked must be packed again.
      break;
    case wire::ExportRequest::PAGE:
      done =
          exports.GetPage(now, request.getPage().getExport(), request.getPage().getNumber(), out);
      break;
    case wire::ExportRequest::READ_NOTE:
    case wire::ExportRequest::WRITE_NOTE:
      out.setNote(shard.restore_note().c_str());
      break;
    case wire::ExportRequest::READ_TYPES: {
      auto types = out.initTypes(static_cast<unsigned>(self_.map->types.size()));
      for (unsigned i = 0; i < types.size(); ++i) Write(self_.map->types[i], types[i]);
      break;
    }
    case wire::ExportRequest::ADD_OUTLINE: {
      auto command = codec::Read<AddOutline>(request.getAddOutline());
      done = command.status();
      if (command.ok()) self_.control.Propose(*std::move(command));
      break;
    }
  }
  if (!done.ok()) return call->Finish(Failed(std::string(done.message())));
  out.setMapVersion(self_.map_version());
  const Version position = shard.replica().position();
  out.getPosition().setEpoch(position.epoch);
  out.getPosition().setSeq(position.seq);
  out.getPosition().setIsQuiet(open_checkpoints == 0 && shard.rests() && IsQuiet(shard.replica()));
  call->Finish(Payload::Of(message));
}

// Stores an actor with the state that it has in a backup made by `troupe backup`, or some of its
// rows. The answer waits until all in-sync copies have them. The actor starts when the
// shard is opened.
void ShardBackups::Import(LocalShard& shard, kj::Own<InboundCall> call) {
  if (!shard.closed()) {
    return call->Finish(Disconnected(
        absl::StrCat("shard ", shard.replica().shard(), " was opened during the restore")));
  }
  const ActorId actor = call->header().actor;
  const auto read = DecodeImport(actor, call->params(), self_.Now());
  if (!read.ok()) return call->Finish(Failed(std::string(read.status().message())));
  const TableSet tables = read->actor == nullptr ? 0 : read->actor->summary.agenda.tables;
  for (TableId table = 1; table < kTablesMax; ++table) {
    if ((tables & SetOf(table)) == 0 || self_.registry.ModuleOf(table) != nullptr) continue;
    return call->Finish(
        Failed(absl::StrCat(self_.NameOf(actor), " has data of the module with table ", table,
                            ", which the program on node ", self_.introduction.node, " lacks")));
  }
  const StoredActor* stored = shard.replica().store().Find(actor);
  // After a failover, the same import may be sent again, although the actor is stored already. So
  // an actor that has the same state is no error.
  const bool same = IsImported(shard.replica().store(), actor, *read);
  const bool has_state = stored != nullptr && !stored->state->empty();
  if (has_state && !same) {
    return call->Finish(
        Failed(absl::StrCat(self_.NameOf(actor), " has another state in this cluster already")));
  }
  // The actor has no stored state, but is active, because somebody has called it. Its object does
  // not know the state to be imported, and could overwrite it. So first deactivate the actor. The
  // caller sends the import again.
  if (!same && shard.Deactivate(actor)) return shard.SendBack(*call, "the actor is being called");
  // A backup of a cluster that was full must fit into a cluster of the same size.
  if (const std::string why = shard.WhyNoMemory(MemoryLevel::kOverfull); !same && !why.empty()) {
    return call->Finish(Overloaded(absl::StrCat(self_.NameOf(actor), ": ", why)));
  }
  shard.Store(actor,
              same ? std::nullopt : std::optional(ChangeOfImport(self_.Now(), *read, stored)),
              kj::mv(call));
}

}  // namespace troupe
