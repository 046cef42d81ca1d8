#include "troupe/ops/backup/cluster_restore.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/activation/savepoint.h"
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/ops/export.codec.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr TableId kWorkflowsTable = 7;  // Workflows::kTable, which this module does not link.
constexpr size_t kNotesAtOnce = 256;
constexpr size_t kImportsAtOnce = 16;
constexpr size_t kUnsentBytesMax = 8 << 20;
constexpr absl::Duration kRoomLimit = absl::Seconds(30);
constexpr absl::Duration kRoomAgain = absl::Milliseconds(200);
constexpr absl::Duration kOutlinesLimit = absl::Seconds(30);
constexpr absl::Duration kOutlinesAgain = absl::Milliseconds(20);

kj::Promise<void> WriteNotes(ShardCalls& calls, std::vector<ShardId> shards, std::string note) {
  return ForEachShard(std::move(shards), kNotesAtOnce, [&calls, note](ShardId shard) {
    return calls.Import(shard, [&](auto request) { request.setWriteNote(note.c_str()); })
        .ignoreResult();
  });
}

Restoration WhenFilled(Restoration present, absl::Time) {
  if (present.held()) present.stage = Restoration::Stage::kHeld;
  return present;
}

bool HasActor(const StoredBackup& backup, const ActorId& actor) {
  for (const auto& [shard, lineage] : backup.info.lineages) {
    for (const auto next = backup.open(shard); const auto page = next();) {
      for (const ActorUpdate& image : *page) {
        if (ActorView::Equal()(image.actor, actor)) return true;
      }
    }
  }
  return false;
}

}  // namespace

ClusterRestore::ClusterRestore(Client& client, const StoredBackup& backup, RestoreOptions options)
    : client_(client),
      backup_(backup),
      options_(std::move(options)),
      contents_(BackupContents::Of(backup)),
      shards_(options_.only ? std::vector{ShardOf(*options_.only, *map_)} : calls_.shards()) {
  if (backup.info.format_level > map_->format_level) {
    Throw(Failed(absl::StrCat("the backup has format level ", backup.info.format_level,
                              ", but the cluster only ", map_->format_level,
                              ": upgrade its nodes, and run `troupe raise-level`")));
  }
  if (!options_.only && map_->format_level < kLevelOfMemos) {
    Throw(
        Failed(absl::StrCat("a restored cluster is held, which needs format level ", kLevelOfMemos,
                            ", but this one has ", map_->format_level,
                            ": run `troupe raise-level`, or the `troupe` of its nodes' version")));
  }
  if (options_.only && !HasActor(backup, *options_.only)) {
    Throw(Failed(absl::StrCat("the backup has no actor ", NameOf(*options_.only, map_.get()))));
  }
  ChooseTypes();
}

std::string ClusterRestore::Note(Stage stage) const {
  return absl::StrCat(
      options_.only ? NameOf(*options_.only, map_.get()) + " of " : "", backup_.info.id.ToString(),
      ", made at ",
      absl::FormatTime("%F %H:%M:%E*S UTC", backup_.info.made_at, absl::UTCTimeZone()),
      options_.without.empty() ? "" : ", without ", absl::StrJoin(options_.without, ","),
      stage == Stage::kComplete ? ", complete" : "");
}

Task<void> ClusterRestore::Close() {
  if (std::exchange(has_closed_, true)) co_return;
  auto reading = ReadNotes();
  co_await reading;
  std::vector<ShardId> unfilled = shards_;
  outcome_.skipped_shards =
      std::erase_if(unfilled, [this](ShardId shard) { return IsFilled(shard); });
  if (!unfilled.empty()) {
    auto adding = AddOutlines();
    co_await adding;
  }
  auto holding = options_.only ? AdmitOneActor() : Hold();
  co_await holding;
  closed_.insert(unfilled.begin(), unfilled.end());
  auto closing = WriteNotes(calls_, unfilled, Note(Stage::kBegun));
  co_await closing;
}

Task<void> ClusterRestore::Hold() {
  auto changing = hold_.Change([this](const Restoration& present, absl::Time now) {
    now_ = now;
    Restoration next = present.Filling(now);
    next.restored_until = std::max(next.restored_until, backup_.info.made_at);
    next.is_copy |= backup_.info.restoration.is_copy;
    return next;
  });
  const Restoration held = co_await changing;
  restored_at_ = held.held_at;
}

// Workflows have recorded requests, which must stay on their side of the line between a service and
// its copies.
Task<void> ClusterRestore::AdmitOneActor() {
  auto reading = hold_.Read();
  const ClusterHold::Reading present = co_await reading;
  // A node of 1.0.0-rc.1 does not say its time.
  restored_at_ = now_ = present.now != absl::UnixEpoch()
                            ? present.now
                            : ClientAccess(client_).host().clock().WallNow();
  if (!options_.with_workflows || backup_.info.cluster == map_->cluster) co_return;
  if (!present.restoration.is_copy && backup_.info.restoration.is_copy) {
    co_await Fail(
        "the backup is that of a copy, whose workflows must not run in the service: leave out "
        "--with-workflows");
  }
  if (!present.restoration.is_copy && !present.restoration.held()) co_return;
  auto changing = hold_.Change([this](Restoration next, absl::Time) {
    // The manifest rounds its time down to a second.
    next.restored_until = std::max(next.restored_until, backup_.info.made_at + absl::Seconds(1));
    return next;
  });
  co_await changing;
}

WaitingWork ClusterRestore::CountWork(const WorkReaders& readers) const {
  return CountWaitingWork(backup_, readers, now_,
                          [this](const ActorId& actor) { return IsChosen(actor); });
}

Task<ClusterRestore::Outcome> ClusterRestore::Run() {
  auto closing = Close();
  co_await closing;
  if (outcome_.skipped_shards < shards_.size()) {
    auto importing = ImportActors();
    co_await importing;
    const auto letters = AddressLetters(ChooseLetters(), *map_);
    auto sending = ForEachShard(shards_, kImportsAtOnce, [&](ShardId shard) -> kj::Promise<void> {
      if (!letters.contains(shard)) return kj::READY_NOW;
      return SendLetters(shard, letters.at(shard));
    });
    co_await sending;
  }
  const std::vector<ShardId> closed(closed_.begin(), closed_.end());
  auto completing = ForEachShard(closed, kNotesAtOnce, [this](ShardId shard) {
    return Import(shard,
                  [this](auto request) { request.setComplete(Note(Stage::kComplete).c_str()); })
        .ignoreResult();
  });
  co_await completing;
  auto opening = WriteNotes(calls_, closed, "");
  co_await opening;
  if (!options_.only) {
    auto ending = hold_.Change(WhenFilled);
    co_await ending;
  }
  co_return std::move(outcome_);
}

kj::Promise<Payload> ClusterRestore::Import(ShardId shard, const ShardCalls::WriteImport& write) {
  return calls_.Import(shard, [&](auto request) {
    request.setBackup(options_.only ? 0 : backup_.info.id.lo);
    request.setHoldsCluster(true);
    request.setIsNewHome(!HasGoneOn(shard));
    write(request);
  });
}

Task<Payload> ClusterRestore::ImportWhenThereIsRoom(ShardId shard, ShardCalls::WriteImport write) {
  for (const kj::TimePoint late = ClientAccess(client_).timer().now() + ToKj(kRoomLimit);;) {
    auto importing = Import(shard, write);
    auto outcome = co_await Settled(importing);
    if (outcome.ok()) co_return std::move(outcome.value());
    if (ErrorCodeOf(outcome.error()) != ErrorCode::kMemoryFull ||
        ClientAccess(client_).timer().now() >= late)
      co_await Fail(kj::mv(outcome.error()));
    auto waiting = ClientAccess(client_).timer().afterDelay(ToKj(kRoomAgain));
    co_await waiting;
  }
}

Task<uint64_t> ClusterRestore::CountLiveActors(Client& client) {
  ShardCalls calls(client);
  uint64_t actors = 0;
  bool unfinished = false;
  auto counting = ForEachShard(calls.shards(), kNotesAtOnce, [&](ShardId shard) {
    return calls.Import(shard, [](auto request) { request.setCountActors(); })
        .then([&actors, &unfinished](Payload&& answer) {
          const MessageIn<wire::ImportAnswer> in(answer.bytes());
          actors += in->getActors();
          const auto restoration = Restoration::Decode(TextOf(in->getRestoration()));
          unfinished |= in->getNote().size() > 0 ||
                        (restoration && restoration->stage == Restoration::Stage::kFilling);
        });
  });
  co_await counting;
  co_return unfinished ? 0 : actors;
}

Task<void> ClusterRestore::GiveUp(Client& client) {
  ShardCalls calls(client);
  auto opening = WriteNotes(calls, calls.shards(), "");
  co_await opening;
  if (ClientAccess(client).map()->format_level < kLevelOfMemos) co_return;
  ClusterHold hold(client);
  auto ending = hold.Change(WhenFilled);
  co_await ending;
}

Task<void> ClusterRestore::ReadNotes() {
  std::map<ShardId, std::string> notes;
  auto reading = ForEachShard(shards_, kNotesAtOnce, [this, &notes](ShardId shard) {
    return Import(shard, [](auto request) { request.setReadNote(); })
        .then([this, shard, &notes](Payload&& answer) {
          const MessageIn<wire::ImportAnswer> in(answer.bytes());
          if (in->getNote().size() > 0) notes[shard] = in->getNote().cStr();
          if (in->getWasRestored()) restored_before_.insert(shard);
        });
  });
  co_await reading;
  for (const auto& [shard, note] : notes) {
    closed_.insert(shard);
    was_complete_ |= note == Note(Stage::kComplete);
    if (note == Note(Stage::kBegun) || note == Note(Stage::kComplete)) continue;
    co_await Fail(
        absl::StrCat("the restore of another backup (", note,
                     ") is not finished: run it again, or end it with `troupe restore --give-up`"));
  }
}

// ---- What is restored

void ClusterRestore::ChooseTypes() {
  std::vector<HostedType> all;
  for (const uint64_t id : options_.only ? std::set{options_.only->type} : contents_.types) {
    const auto known = std::ranges::find(backup_.info.types, id, &HostedType::id);
    // A map with too many types forgets those that no node hosts.
    all.push_back(known != backup_.info.types.end()
                      ? *known
                      : HostedType{id, absl::StrCat("@0x", absl::Hex(id, absl::kZeroPad16))});
  }
  for (const std::string& name : options_.without) {
    if (std::ranges::count(backup_.info.types, name, &HostedType::name) > 0 ||
        std::ranges::count(all, name, &HostedType::name) > 0)
      continue;
    Throw(Failed(absl::StrCat("--without: the backup has no actors of the type ", name,
                              ", only of ", ListTypes(all))));
  }
  for (const HostedType& type : all) {
    const bool hosted = !ListHostingNodes(*map_, type.id).empty();
    if (std::ranges::count(options_.without, type.name) > 0 ||
        (type.retired && !hosted && !options_.only)) {
      outcome_.left_out[type.id] = type.name;
    } else if (hosted) {
      types_.push_back(type);
    } else {
      Throw(Failed(absl::StrCat("the backup has actors of the type ", type.name,
                                ", and no node of this cluster hosts it. ", HowToRename(type),
                                ". If its actors are not needed any more, add --without ",
                                type.name)));
    }
  }
}

bool ClusterRestore::IsChosen(const ActorId& actor) const {
  return options_.only ? actor == *options_.only
                       : actor.type != 0 && !outcome_.left_out.contains(actor.type);
}

// No shard is opened before all have the complete note. From then on, actors may have run. A shard
// that has never had it may have been lost, so its actors must come again.
bool ClusterRestore::IsFilled(ShardId shard) const {
  return was_complete_ && (options_.only || restored_before_.contains(shard));
}

// Returns true if the calls that were under way have gone on in this shard, or may have. Its actors
// then come alone.
bool ClusterRestore::HasGoneOn(ShardId shard) const {
  if (options_.only || restored_before_.contains(shard)) return true;
  const auto then = backup_.info.lineages.find(shard);
  return backup_.info.cluster == map_->cluster && then != backup_.info.lineages.end() &&
         then->second == map_->shards[shard].lineage;
}

std::vector<OpenLetter> ClusterRestore::ChooseLetters() {
  std::set<ActorId> refused;
  for (const auto& [actor, why] : outcome_.refused) {
    refused.insert(actor);
    refused.insert(Pseudonym(actor));
  }
  std::vector<OpenLetter> out;
  for (OpenLetter& open : contents_.letters) {
    const Letter& letter = open.letter;
    const ActorId target(letter.target());
    const ShardId shard = ShardOf(OwnerOf(letter), *map_);
    if (!IsChosen(target) || refused.contains(target) || !calls_.Has(shard)) continue;
    const bool of_state = letter.told() && letter.urgent();  // The end of its transaction.
    if (IsFilled(shard) || (!of_state && HasGoneOn(shard))) continue;
    outcome_.calls += open.is_call();
    out.push_back(std::move(open));
  }
  return out;
}

// ---- Importing

// Resolves when the map's outlines cover those of the backup. From then on, the cluster refuses
// every program that would misread it. Adds none unless all fit. Each primary must have that map,
// because it tells them which fields of the backup their program lacks (P6.8).
Task<void> ClusterRestore::AddOutlines() {
  if (types_.empty()) co_return;
  const kj::TimePoint late = ClientAccess(client_).timer().now() + ToKj(kOutlinesLimit);
  std::map<ReplicaId, ShardId> unasked;  // A shard of each primary.
  for (ShardId shard : shards_) unasked.emplace(map_->shards[shard].primary, shard);
  while (ClientAccess(client_).timer().now() < late) {
    auto asking = calls_.ReadTypes(unasked.begin()->second);
    std::vector<HostedType> known = co_await asking;
    std::vector<AddOutline> missing;
    for (const HostedType& type : types_) {
      const auto at = std::ranges::find(known, type.id, &HostedType::id);
      if (at != known.end()) {
        const auto both = OutlineAfterRestore(*at, type.outline);
        if (!both.ok()) co_await Fail(std::string(both.status().message()));
        if (std::exchange(at->outline, *both) == *both) continue;
      }
      missing.push_back({type.id, type.outline});
    }
    if (missing.empty()) {
      unasked.erase(unasked.begin());
      if (unasked.empty()) co_return;
      continue;
    }
    if (auto room = CheckOutlineBytes(known); !room.ok())
      co_await Fail(std::string(room.message()));
    for (const AddOutline& command : missing) {
      auto adding = calls_.Import(shards_.front(),
                                  [&](auto request) { Write(command, request.initAddOutline()); });
      co_await adding;
    }
    auto waiting = ClientAccess(client_).timer().afterDelay(ToKj(kOutlinesAgain));
    co_await waiting;
  }
  co_await Fail("the voters have not stored the schemas of the backup: see `troupe status`");
}

// The ids of rows are lower than those of actors, so each actor follows its rows (P6.26).
Task<void> ClusterRestore::ImportActors() {
  for (const auto& old : backup_.info.lineages) {
    const StoredBackup::Pages next = backup_.open(old.first);
    for (std::optional<Updates> page = next(); page; page = next()) {
      for (const ActorUpdate& image : *page) Add(image);
      if (unsent_bytes_ < kUnsentBytesMax) continue;
      auto sending = SendActors();
      co_await sending;
    }
  }
  auto sending = SendActors();
  co_await sending;
}

void ClusterRestore::Add(ActorUpdate image) {
  const ActorId owner(OwnerOf(image.actor));
  if (!IsChosen(owner) || !contents_.types.contains(owner.type)) return;
  const ShardId shard = ShardOf(owner, *map_);
  if (IsFilled(shard)) return;
  if (HasGoneOn(shard) && ActorView::Equal()(image.actor, Savepoint::RowOfLetters(owner))) return;
  std::string books;
  if (image.actor.type != kRowType) {
    image.books = books = RestoredBooks(image.books, shard);
    if (LeavesOutWorkflows() && image.state.empty() && books.empty()) return;
  } else if (LeavesOutWorkflows()) {
    const auto row = RowId::Decode(ActorId(image.actor));
    if (row && TableOfRow(row->id) == kWorkflowsTable) return;
  }
  outcome_.actors += image.actor.type != kRowType;
  unsent_bytes_ += image.encoded_bytes();
  image.AppendTo(unsent_[shard]);
}

std::string ClusterRestore::RestoredBooks(std::string_view stored, ShardId shard) const {
  ActorBooks books = ActorBooks::Read(stored, {});
  if (HasGoneOn(shard)) books.begun = nullptr;
  BooksSummary& summary = books.summary;
  if (summary.used != absl::InfinitePast())
    summary.used = LastUseAfterRestore(backup_.info, summary.used, restored_at_);
  if (LeavesOutWorkflows()) {
    // A wake time that is too early does no harm. Only workflows have labels.
    summary.agenda.tables &= ~SetOf(kWorkflowsTable);
    summary.agenda.labels = 0;
    if (summary.agenda.tables == 0) summary.agenda = {};
  }
  return std::string(std::string_view(books.Encode({})));
}

kj::Promise<void> ClusterRestore::SendActors() {
  unsent_bytes_ = 0;
  std::vector<ShardId> shards;
  for (const auto& [shard, images] : unsent_) shards.push_back(shard);
  return ForEachShard(std::move(shards), kImportsAtOnce,
                      [this](ShardId shard) { return SendActors(shard).AsPromise(); });
}

Task<void> ClusterRestore::SendActors(ShardId shard) {
  const auto parts = Updates(std::move(unsent_.extract(shard).mapped())).Split(kChunkBytes);
  for (const Updates& part : parts) {
    auto sending = ImportWhenThereIsRoom(
        shard, [&](auto request) { request.setActors(DataOf(part.bytes())); });
    const Payload answer = co_await sending;
    const MessageIn<wire::ImportAnswer> in(answer.bytes());
    for (const auto refusal : in->getRefused())
      outcome_.refused.try_emplace(codec::ReadOrThrow<ActorId>(refusal.getActor()),
                                   refusal.getWhy().cStr());
  }
}

Task<void> ClusterRestore::SendLetters(ShardId shard, const std::vector<OpenLetter>& letters) {
  // The few letters of actors that come alone may come twice.
  const uint64_t sender =
      (HasGoneOn(shard) ? ClientAccess(client_).host().RandomId() : backup_.info.id).lo;
  for (size_t first = 0, end = 0; first < letters.size(); first = end) {
    size_t bytes = letters[end++].letter.bytes().size();
    while (end < letters.size() && (bytes += letters[end].letter.bytes().size()) <= kChunkBytes)
      ++end;
    auto sending = ImportWhenThereIsRoom(shard, [&](auto request) {
      request.initLetters().setSender(sender);
      size_t next = first;
      for (auto out : request.getLetters().initList(static_cast<unsigned>(end - first))) {
        const OpenLetter& open = letters[next++];
        out.setNumber(open.number);
        out.setBytes(DataOf(open.letter.bytes()));
        out.setTimeLeftMs(absl::ToInt64Milliseconds(open.time_left));
      }
    });
    const Payload answer = co_await sending;
  }
}

}  // namespace troupe
