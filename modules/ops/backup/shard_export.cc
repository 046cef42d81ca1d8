#include "troupe/ops/backup/shard_export.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/update_codec.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kExportsMax = 4;

// Returns the data of an actor that goes into a backup. The records of clients' calls are left out,
// because nobody will repeat these calls in the restored cluster. But a restored actor's Resume()
// repeats its calls. Pending Tell() calls and savepoints are left out, because `troupe backup`
// keeps an export only if there were none.
SharedUpdate Exported(const ActorId& id, const StoredActor& stored) {
  auto out = std::make_shared<ActorUpdate>();
  out->actor = id;
  out->version = stored.version;
  out->state = stored.state;
  out->records.whole = true;
  out->records.callers = stored.records.Whole().callers;
  std::erase_if(out->records.callers, [](const auto& caller) { return caller.records.empty(); });
  out->turn = stored.turn;
  out->resume = stored.resume;
  out->called = stored.called;
  out->duties.agenda = stored.duties.agenda;
  return out;
}

template <typename Decode>
auto Decoded(Decode decode) -> absl::StatusOr<decltype(decode())> {
  try {
    return decode();
  } catch (const replica_codec::Malformed& malformed) {
    return absl::InvalidArgumentError(malformed.what);
  } catch (const kj::Exception& e) {
    return absl::InvalidArgumentError(Words(e));
  }
}

}  // namespace

void ShardExport::ForgetUnused(absl::Time since) {
  std::erase_if(exports_, [&](const Export& one) { return one.used < since; });
}

uint64_t ShardExport::Copy(const ShardReplica& replica, absl::Time now) {
  if (exports_.size() >= kExportsMax) exports_.erase(exports_.begin());
  const ActorStore& store = replica.store();
  Export made{(replica.epoch() << 20) + ++begun_, {}, {0}, now};
  size_t bytes = 0;
  for (const auto& entry : store.ListAll()) {
    const StoredActor* stored = store.Find(entry.actor);
    if (stored == nullptr) continue;
    SharedUpdate actor = Exported(entry.actor, *stored);
    const size_t first = made.pages.back();
    const bool full = bytes + actor->bytes() > kChunkBytes ||
                      made.actors.size() - first >= replica_codec::kEntriesMax;
    if (full && made.actors.size() > first) {
      made.pages.push_back(made.actors.size());
      bytes = 0;
    }
    bytes += actor->bytes();
    made.actors.push_back(std::move(actor));
  }
  exports_.push_back(std::move(made));
  return exports_.back().number;
}

absl::Status ShardExport::GetPage(absl::Time now, uint64_t number, uint32_t page,
                                  wire::ExportAnswer::Builder out) {
  const auto at = std::ranges::find(exports_, number, &Export::number);
  if (at == exports_.end() || page >= at->pages.size()) {
    return absl::NotFoundError("this node has no such copy of the shard: make the backup again");
  }
  at->used = now;
  const bool last = page + 1 == at->pages.size();
  const auto begin = at->actors.begin();
  const std::vector<SharedUpdate> actors(
      begin + static_cast<ptrdiff_t>(at->pages[page]),
      last ? at->actors.end() : begin + static_cast<ptrdiff_t>(at->pages[page + 1]));
  out.setExport(number);
  out.setIsLast(last);
  replica_codec::EncodeUpdates(actors, now, out.initActors(replica_codec::Size(actors.size())));
  return absl::OkStatus();
}

bool IsQuiet(const ShardReplica& replica) {
  if (replica.complete() < replica.position()) return false;
  for (const CopyId peer : replica.Peers()) {
    if (replica.HasUnsent(peer)) return false;
  }
  return !replica.store().HasUnfinished();
}

Payload EncodeImport(const std::vector<SharedUpdate>& updates, absl::Time now) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::ImportRequest>();
  replica_codec::EncodeUpdates(updates, now, out.initActors(replica_codec::Size(updates.size())));
  return Payload::Of(message);
}

absl::StatusOr<ActorImport> DecodeImport(const ActorId& to, const Payload& request,
                                         absl::Time now) {
  return Decoded([&] {
    capnp::FlatArrayMessageReader reader(request.words());
    ActorImport out;
    for (SharedUpdate& update :
         replica_codec::DecodeUpdates(reader.getRoot<wire::ImportRequest>().getActors(), now)) {
      const auto row = RowId::Decode(update->actor);
      if (update->kind != ActorUpdate::Kind::kImage || (row ? row->owner : update->actor) != to) {
        throw replica_codec::Malformed{"expected the whole state of the called actor"};
      }
      if (row) {
        out.rows.Set(row->id, update->state);
      } else {
        out.actor = std::move(update);
      }
    }
    if (out.actor == nullptr && out.rows.empty()) {
      throw replica_codec::Malformed{"expected an actor, or rows of it"};
    }
    return out;
  });
}

absl::StatusOr<std::vector<SharedUpdate>> DecodeExport(wire::ExportAnswer::Reader page,
                                                       absl::Time now) {
  return Decoded([&] { return replica_codec::DecodeUpdates(page.getActors(), now); });
}

}  // namespace troupe
