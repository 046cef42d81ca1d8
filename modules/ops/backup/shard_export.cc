#include "troupe/ops/backup/shard_export.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kExportsMax = 4;

ExportedActor Exported(ActorId id, Row state, const ActorBooks& books) {
  return {std::move(id), std::move(state), books.summary, books.journal};
}

void AppendActor(const ExportedActor& one, absl::Time now, std::string& out) {
  ActorUpdate{.actor = one.actor, .state = *one.state, .books = one.EncodeBooks(now)}.AppendTo(out);
}

std::vector<SharedExport> DecodeActors(capnp::Data::Reader bytes, absl::Time now) {
  const auto updates = Updates::Check({bytes.asChars().begin(), bytes.size()});
  if (!updates) kj::throwFatalException(Failed("an actor is malformed or too large"));
  std::vector<SharedExport> out;
  for (const ActorUpdate& update : *updates) {
    if (update.kind != ActorUpdate::Kind::kImage)
      kj::throwFatalException(Failed("expected the whole state of an actor"));
    out.push_back(std::make_shared<ExportedActor>(
        Exported(static_cast<ActorId>(update.actor), std::make_shared<std::string>(update.state),
                 ActorBooks::Read(update.books, now))));
  }
  return out;
}

template <typename Decode>
auto Decoded(Decode decode) -> absl::StatusOr<decltype(decode())> {
  try {
    return decode();
  } catch (const kj::Exception& e) {
    return absl::InvalidArgumentError(Words(e));
  }
}

}  // namespace

std::string ExportedActor::EncodeBooks(absl::Time now) const {
  if (actor.type == kRowType) return "";
  return ActorBooks{summary, nullptr, journal}.Encode(now);
}

void ShardExport::ForgetUnused(absl::Time since) {
  std::erase_if(exports_, [&](const Export& one) { return one.used < since; });
}

uint64_t ShardExport::Copy(const ShardReplica& replica, const Journals* journals, absl::Time now) {
  if (exports_.size() >= kExportsMax) exports_.erase(exports_.begin());
  const ActorStore& store = replica.store();
  Export made{(replica.epoch() << 20) + ++begun_, {}, {0}, now};
  size_t bytes = 0;
  for (const auto& entry : store.ListAll()) {
    const StoredActor* stored = store.Find(entry.actor);
    // `troupe backup` keeps an export only if no letter was under way.
    if (stored == nullptr || ChannelLog::IsSegment(entry.actor)) continue;
    StoredActor copy = *stored;
    // The journal is the last part of the books.
    if (journals != nullptr && BooksSummary::Of(copy.books).resume)
      copy.books += journals->Export(entry.actor);
    const size_t more = copy.Whole(now, entry.actor).encoded_bytes();
    if (bytes > 0 && bytes + more > kChunkBytes) {
      made.pages.push_back(made.actors.size());
      bytes = 0;
    }
    bytes += more;
    made.actors.emplace_back(entry.actor, std::move(copy));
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
  const auto bytes = Decoded([&] {
    std::string all;
    for (size_t i = at->pages[page]; i < (last ? at->actors.size() : at->pages[page + 1]); ++i) {
      const auto& [id, stored] = at->actors[i];
      if (stored.state->size() + stored.books.size() >
          std::max(kCallBytesMax, stored.state->size() + kBegunBytesMax)) {
        kj::throwFatalException(
            Failed(absl::StrCat("the Resume() of actor ", id.ToString(),
                                " keeps too many answers for a backup: let it call Forget()")));
      }
      AppendActor(Exported(id, stored.state, ActorBooks::Read(stored.books, stored.written)), now,
                  all);
    }
    return all;
  });
  if (!bytes.ok()) return bytes.status();
  out.setExport(number);
  out.setIsLast(last);
  out.setActors(DataOf(*bytes));
  return absl::OkStatus();
}

bool IsQuiet(const ShardReplica& replica) {
  if (replica.complete() < replica.position()) return false;
  for (const CopyId peer : replica.Peers()) {
    if (replica.HasUnsent(peer)) return false;
  }
  bool quiet = true;
  replica.store().ForEachWithoutRows([&quiet](const ActorId&, const StoredActor& stored) {
    quiet &= !BooksSummary::Of(stored.books).agenda.has_savepoint();
  });
  return quiet;
}

std::vector<Payload> EncodeImports(const std::vector<SharedExport>& actors, absl::Time now) {
  std::vector<Payload> requests;
  std::string bytes;
  for (const SharedExport& actor : actors) AppendActor(*actor, now, bytes);
  for (const Updates& part : Updates(std::move(bytes)).Split(kChunkBytes)) {
    capnp::MallocMessageBuilder message;
    message.initRoot<wire::ImportRequest>().setActors(DataOf(part.bytes()));
    requests.push_back(Payload::Of(message));
  }
  return requests;
}

absl::StatusOr<ActorImport> DecodeImport(const ActorId& to, const Payload& request,
                                         absl::Time now) {
  return Decoded([&] {
    capnp::FlatArrayMessageReader reader(request.words());
    ActorImport out;
    for (SharedExport& update :
         DecodeActors(reader.getRoot<wire::ImportRequest>().getActors(), now)) {
      const auto row = RowId::Decode(update->actor);
      if ((row ? row->owner : update->actor) != to) {
        kj::throwFatalException(Failed("expected the whole state of the called actor"));
      }
      if (row) {
        out.rows.Set(row->id, update->state);
      } else {
        out.actor = std::move(update);
      }
    }
    if (out.actor == nullptr && out.rows.empty()) {
      kj::throwFatalException(Failed("expected an actor, or rows of it"));
    }
    return out;
  });
}

absl::StatusOr<std::vector<SharedExport>> DecodeExport(wire::ExportAnswer::Reader page,
                                                       absl::Time now) {
  return Decoded([&] { return DecodeActors(page.getActors(), now); });
}

}  // namespace troupe
