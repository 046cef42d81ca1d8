#include "troupe/ops/backup/shard_import.h"

#include <deque>
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/state/restored_rows.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/export.codec.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Returns nothing if they are malformed. The result borrows from the request.
std::optional<Updates> ImagesOf(wire::ImportRequest::Reader request) {
  if (!request.isActors()) return Updates();
  const auto bytes = request.getActors().asChars();
  return Updates::Check({bytes.begin(), bytes.size()});
}

// Returns null unless `image` is the head row of such a module.
const RestoredRows* RestorerOf(const ActorUpdate& image, const Registry& registry) {
  const auto row = RowId::Decode(ActorId(image.actor));
  if (!row || row->id != IdOfRow(TableOfRow(row->id), kHeadRow)) return nullptr;
  return dynamic_cast<const RestoredRows*>(registry.ModuleOf(TableOfRow(row->id)));
}

// In a new home, the work that an actor has yet to do counts as a part of its state.
bool IsStoredAlready(const ActorStore& store, const ActorUpdate& image,
                     wire::ImportRequest::Reader request) {
  const StoredActor* stored = store.Find(ActorId(image.actor));
  if (stored == nullptr || *stored->state != image.state) return false;
  const BooksSummary has = BooksSummary::Of(stored->books), needs = BooksSummary::Of(image.books);
  if (!request.getIsNewHome()) return has.agenda.tables == needs.agenda.tables;
  return needs.has_begun ? std::string_view(stored->books) == image.books
                         : has.agenda == needs.agenda;
}

// Returns why `owner` cannot get this state or row, which it does not have yet. Empty if it can.
std::string WhyRefused(const WorkerSelf& self, const ActorStore& store, const ActorId& owner,
                       const ActorUpdate& image, wire::ImportRequest::Reader request) {
  const ActorType* type = self.registry.Find(owner.type);
  const bool replaces = request.getIsNewHome() && type && type->options.replaced_by_restore;
  if (const StoredActor* stored = store.Find(owner);
      stored != nullptr && !replaces && !(stored->state->empty() && stored->books.empty()))
    return absl::StrCat(self.NameOf(owner), " has another state in this cluster already");
  const TableSet tables = BooksSummary::Of(image.books).agenda.tables;
  for (TableId table = 1; table < kTablesMax; ++table) {
    if ((tables & SetOf(table)) == 0 || self.registry.ModuleOf(table) != nullptr) continue;
    return absl::StrCat(self.NameOf(owner), " has data of the module with table ", table,
                        ", which the program on node ", self.introduction.node, " lacks");
  }
  return "";
}

// Returns false if it has sent the call back.
bool ImportActors(const WorkerSelf& self, ServingShard& shard, InboundCall& call,
                  wire::ImportRequest::Reader request, wire::ImportAnswer::Builder out) {
  const auto images = ImagesOf(request);
  KJ_REQUIRE(images.has_value(), "an actor of the backup is malformed");
  const ActorStore& store = shard.commits.store();
  std::vector<ActorUpdate> accepted;
  std::map<ActorId, std::string> refused;
  bool active = false;
  std::deque<std::string> heads;
  for (ActorUpdate image : *images) {
    const ActorId owner(OwnerOf(image.actor));
    KJ_REQUIRE(owner.type != 0 && ShardOf(owner, *self.map) == shard.id(),
               "an actor of the backup is for another shard");
    const RestoredRows* module = RestorerOf(image, self.registry);
    if (module != nullptr && !IsStoredAlready(store, image, request))
      image.state = heads.emplace_back(module->RestoredHead(image.state));
    if (IsStoredAlready(store, image, request)) continue;
    if (std::string why = WhyRefused(self, store, owner, image, request); !why.empty()) {
      refused.emplace(owner, std::move(why));
      continue;
    }
    // Somebody has called the actor. Its object does not know the state, and could overwrite it.
    active |= shard.Deactivate(owner);
    accepted.push_back(image);
  }
  if (active) {
    shard.SendBack(call, "the actor is being called");
    return false;
  }
  for (const ActorUpdate& image : accepted) {
    const StoredActor stored{.state = std::make_shared<const std::string>(image.state),
                             .books = RecycledString(image.books)};
    shard.commits.Store(ActorId(image.actor), &stored);
  }
  auto list = out.initRefused(static_cast<unsigned>(refused.size()));
  for (unsigned i = 0; const auto& [actor, why] : refused) {
    Write(actor, list[i].initActor());
    list[i++].setWhy(why.c_str());
  }
  return true;
}

void ImportLetters(absl::Time now, ServingShard& shard, wire::ImportRequest::Letters::Reader in) {
  for (const auto numbered : in.getList()) {
    const auto chars = numbered.getBytes().asChars();
    std::string_view bytes(chars.begin(), chars.size());
    HeldLetter letter(Letter::Take(bytes).Copy());
    letter.Check();
    if (letter.timed()) letter.deadline = now + absl::Milliseconds(numbered.getTimeLeftMs());
    shard.channels().Restore(in.getSender() & ~kClientBit, numbered.getNumber(), std::move(letter));
  }
}

ActorId RowOfRestore(uint64_t backup) { return RowId{{0, "restored"}, backup}.Encode(); }

std::vector<IdRange> ReplacedActors(const Registry& registry) {
  std::vector<IdRange> out;
  for (const auto& [id, type] : registry.types()) {
    if (type.options.replaced_by_restore) out.push_back({{id, ""}, {id + 1, ""}});
  }
  return out;
}

// May count too many, such as actors that were erased just now, but not too few.
uint64_t CountLiveActors(const WorkerSelf& self, const ServingShard& shard) {
  uint64_t count = CountActors(shard.commits.store());
  for (const IdRange& range : ReplacedActors(self.registry)) {
    shard.commits.store().Scan(range, [&count](const ActorId&, const StoredActor& stored) {
      count -= count > 0 && !stored.tombstone();
      return true;
    });
  }
  return count;
}

// The entries that the request names are in the store.
void AnswerImport(const WorkerSelf& self, ServingShard& shard, kj::Own<InboundCall>& call) {
  capnp::FlatArrayMessageReader reader(call->params().words());
  const auto request = reader.getRoot<wire::ImportRequest>();
  const std::string_view restoration = self.map->MemoOf(Restoration::kMemoKey);
  if (request.getBackup() != 0 && !request.getHoldsCluster()) {
    return call->Finish(Failed(
        "this `troupe` is older than the nodes, and would let the restored actors run at once: use "
        "the command of the nodes' version"));
  }
  if (request.isAwaitRestoration() &&
      Restoration::Of(*self.map).changes < request.getAwaitRestoration())
    return shard.SendBack(*call, "the node has not heard yet whether the cluster is held");
  if (request.isSetRestoration()) {
    self.control.Propose(SetMemo{Restoration::kMemoKey, std::string(restoration),
                                 TextOf(request.getSetRestoration())});
  }
  const bool adds = request.isActors() || request.isLetters();
  if ((adds || request.isComplete()) && !shard.phase().closed) {
    return call->Finish(Disconnected(absl::StrCat(
        "shard ", shard.id(), " was opened or lost during the restore: run it again")));
  }
  // A backup of a cluster that was full must fit into a cluster of the same size.
  if (const std::string why = shard.space.WhyNoMemory(MemoryLevel::kOverfull); adds && !why.empty())
    return call->Finish(Overloaded(why, ErrorCode::kMemoryFull));
  if (request.isComplete() && request.getBackup() != 0) {
    const StoredActor row{.state = std::make_shared<const std::string>()};
    shard.commits.Store(RowOfRestore(request.getBackup()), &row);
  }
  if (request.isRecordBackup()) {
    auto seconds = std::make_shared<std::string>();
    AppendFlat(request.getRecordBackup(), *seconds);
    const StoredActor row{.state = std::move(seconds)};
    shard.commits.Store(RowOfLastBackup(), &row);
  }
  if (request.isWriteNote() || request.isComplete()) {
    const std::string note =
        (request.isComplete() ? request.getComplete() : request.getWriteNote()).cStr();
    return shard.WriteRestoreNote(note, kj::mv(call));
  }
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::ImportAnswer>();
  out.setNote(shard.restore_note().c_str());
  out.setRestoration(DataOf(restoration));
  out.setNowMs(absl::ToUnixMillis(shard.worker.WallNow()));
  out.setWasRestored(shard.commits.store().Has(RowOfRestore(request.getBackup())));
  if (request.isCountActors()) out.setActors(CountLiveActors(self, shard));
  if (request.isActors() && !ImportActors(self, shard, *call, request, out)) return;
  if (request.isLetters()) ImportLetters(self.Now(), shard, request.getLetters());
  if (request.isAddOutline()) {
    auto command = codec::Read<AddOutline>(request.getAddOutline());
    if (!command.ok()) return call->Finish(Failed(std::string(command.status().message())));
    self.control.Propose(*std::move(command));
  }
  shard.commits.AnswerWhenAllIsSafe(kj::mv(call), Payload::Of(message));
}

}  // namespace

void Import(const WorkerSelf& self, ServingShard& shard, kj::Own<InboundCall>& call) {
  capnp::FlatArrayMessageReader reader(call->params().words());
  const auto request = reader.getRoot<wire::ImportRequest>();
  const Updates images = ImagesOf(request).value_or(Updates());
  DiskRead read;
  if (request.isCountActors()) read = {ReplacedActors(self.registry), kChunkBytes};
  for (const ActorUpdate& image : images) {
    read.ranges.push_back(IdRange::Only(image.actor));
    if (image.actor.type == kRowType) read.ranges.push_back(IdRange::Only(OwnerOf(image.actor)));
  }
  shard.cold.Read(std::move(read), [&self, &shard, call = kj::mv(call)](const ActorId&) mutable {
    FailIfMalformed(call, [&] { AnswerImport(self, shard, call); });
  });
}

const ActorId& RowOfLastBackup() {
  static const ActorId& row = *new ActorId(RowId{{0, "backup"}, 0}.Encode());
  return row;
}

absl::Time LastBackupOf(const ActorStore& store) {
  const StoredActor* row = store.Find(RowOfLastBackup());
  std::string_view in = row == nullptr ? std::string_view() : *row->state;
  int64_t seconds = 0;
  return TakeFlat(in, seconds) ? absl::FromUnixSeconds(seconds) : absl::UnixEpoch();
}

}  // namespace troupe
