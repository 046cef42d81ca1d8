#include "troupe/ops/backup/cluster_export.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/ops/backup/shard_export.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kReadAtOnce = 16;
constexpr size_t kImportedAtOnce = 64;
constexpr int kExportAttempts = 5;  // If a node dies, the export starts again.
constexpr absl::Duration kPauseMax = absl::Seconds(3);
constexpr absl::Duration kResumeLimit = absl::Seconds(2);
constexpr absl::Duration kOutlinesLimit = absl::Seconds(30);
constexpr absl::Duration kOutlinesAgain = absl::Milliseconds(20);
constexpr uint64_t kTraversalLimit = 1 << 28;

// Returns for each shard the id of an actor that belongs to the shard, so that calls can be sent
// there. The actor need not exist. Returns nullopt for a shard to which no actors of `types`
// belong.
std::vector<std::optional<ActorId>> NamesInShards(const ClusterState& map,
                                                  const std::set<uint64_t>& types) {
  std::vector<std::optional<ActorId>> out(map.shards.size());
  for (const uint64_t type : types) {
    // Try 20 keys for each shard. A hash spreads the keys over the shards, so the probability that
    // a shard gets no key is at most e^-20.
    for (size_t i = 0; i < 20 * out.size(); ++i) {
      ActorId actor{type, absl::StrCat(i)};
      auto& place = out[ShardOf(actor, map)];
      if (!place) place = std::move(actor);
    }
  }
  return out;
}

// Returns the shards that can have actors, each with a name under which it can be called. Throws if
// the actors of a type are only on nodes that are down.
std::map<ShardId, ActorId> ShardsToCall(const ClusterState& map) {
  std::set<uint64_t> running, down;
  for (const NodeEntry& node : map.nodes) {
    if (node.state == NodeState::kLeft) continue;
    (node.state == NodeState::kFenced ? down : running)
        .insert(node.types.begin(), node.types.end());
  }
  std::erase_if(down, [&map](uint64_t type) { return IsRetired(map, type); });
  const auto names = NamesInShards(map, running), lost = NamesInShards(map, down);
  std::map<ShardId, ActorId> out;
  for (ShardId shard = 0; shard < names.size(); ++shard) {
    if (names[shard]) {
      out.emplace(shard, *names[shard]);
    } else if (lost[shard]) {
      kj::throwFatalException(Failed(absl::StrCat("no running node hosts the actors ",
                                                  NameOf({lost[shard]->type, "*"}, &map),
                                                  ": start the nodes that are down first")));
    }
  }
  return out;
}

// Throws if a backup would lack the actors of a type, because no node hosts its shard set.
void RequireAllTypes(const ClusterState& map, const std::map<ShardId, ActorId>& shards) {
  for (const HostedType& type : map.types) {
    if (type.retired || shards.contains(map.FirstShardOf(map.RoleOfType(type.id)))) continue;
    kj::throwFatalException(Failed(absl::StrCat(
        "the backup would lack the actors of ", type.name,
        ", which no node hosts: start one that does, or any node with --retire ", type.name)));
  }
}

std::vector<HostedType> TypesIn(const Payload& answer) {
  capnp::FlatArrayMessageReader reader(answer.words());
  std::vector<HostedType> out;
  for (auto type : reader.getRoot<wire::ExportAnswer>().getTypes())
    ReadInto(type, out.emplace_back());
  return out;
}

kj::Promise<Payload> AskShard(CallOrigin& origin, const ActorId& name,
                              const std::function<void(wire::ExportRequest::Builder)>& question) {
  capnp::MallocMessageBuilder message;
  question(message.initRoot<wire::ExportRequest>());
  return origin.Call(name, kActivationInterface, kExportMethod, Payload::Of(message), {});
}

}  // namespace

ClusterExport::ClusterExport(Client& client, Receiver& receiver)
    : client_(client), receiver_(receiver), origin_(client.Origin()) {}

Task<void> ClusterExport::Run() {
  shards_.clear();
  const auto names = ShardsToCall(*client_.map());
  RequireAllTypes(*client_.map(), names);
  for (const auto& [shard, name] : names) shards_.push_back({shard, name});
  for (int attempt = 1;; ++attempt) {
    auto trying = Try();
    auto outcome = co_await Settled(trying);
    if (outcome.ok()) co_return;
    if (attempt == kExportAttempts || never_quiet_) co_await Fail(kj::mv(outcome.exception()));
  }
}

kj::Promise<Payload> ClusterExport::Ask(const Shard& shard, const Question& question) {
  return AskShard(*origin_, shard.name, question);
}

// Sends the request `question` to all shards. Resolves to true if all shards are quiet (no method,
// Tell() call or transaction is under way), and none has changed since it took its snapshot for the
// backup. Pass `copies` = true if `question` is the request to take that snapshot.
kj::Promise<bool> ClusterExport::AskAll(const Question& question, bool copies) {
  auto answers = kj::heapArrayBuilder<kj::Promise<bool>>(shards_.size());
  for (Shard& shard : shards_) {
    answers.add(Ask(shard, question).then([&shard, copies](Payload&& payload) {
      capnp::FlatArrayMessageReader reader(payload.words());
      const auto answer = reader.getRoot<wire::ExportAnswer>();
      const std::pair now{answer.getPosition().getEpoch(), answer.getPosition().getSeq()};
      if (copies) {
        shard.copy = answer.getExport();
        shard.position = now;
        shard.map_version = answer.getMapVersion();
      }
      return answer.getPosition().getIsQuiet() && (shard.copy == 0 || shard.position == now);
    }));
  }
  return kj::joinPromises(answers.finish()).then([](kj::Array<bool>&& all) {
    return std::ranges::all_of(all, [](bool quiet) { return quiet; });
  });
}

Task<void> ClusterExport::Try() {
  auto copying = CopyAtOneMoment();
  auto copied = co_await Settled(copying);
  // Let the shards run new calls again. If this message does not reach a shard, its pause ends
  // after two seconds.
  auto resuming = Resume();
  co_await resuming;
  if (!copied.ok()) co_await Fail(kj::mv(copied.exception()));
  next_ = 0;
  auto lanes = kj::heapArrayBuilder<kj::Promise<void>>(kReadAtOnce);
  for (size_t i = 0; i < kReadAtOnce; ++i) lanes.add(ReadShards().AsPromise());
  auto reading = kj::joinPromises(lanes.finish());
  co_await reading;
  if (shards_.empty()) co_return;
  // The newest map knows every program that has written to any of the copies.
  auto asking = Ask(*std::ranges::max_element(shards_, {}, &Shard::map_version),
                    [](auto request) { request.setReadTypes(); });
  types_ = TypesIn(co_await asking);
}

kj::Promise<void> ClusterExport::Resume() {
  return client_.timer()
      .timeoutAfter(ToKj(kResumeLimit), AskAll([](auto request) { request.setResume(); }, false))
      .ignoreResult()
      .catch_([](kj::Exception&&) {});
}

Task<void> ClusterExport::CopyAtOneMoment() {
  const kj::TimePoint late = client_.timer().now() + ToKj(kPauseMax);
  while (client_.timer().now() < late) {
    for (Shard& shard : shards_) shard.copy = 0;
    auto pausing = AskAll([](auto request) { request.setPause(); }, false);
    if (!co_await pausing) continue;
    auto copying = AskAll([](auto request) { request.setCopy(); }, true);
    if (!co_await copying) continue;
    auto checking = AskAll([](auto request) { request.setPause(); }, false);
    if (co_await checking) co_return;
  }
  never_quiet_ = true;
  co_await Fail(Failed(absl::StrCat(
      "within ", absl::FormatDuration(kPauseMax),
      " there was no moment in which no method ran and no told call "
      "was under way; `troupe status` shows long methods, suspended actors and full memory")));
}

Task<void> ClusterExport::ReadShards() {
  while (next_ < shards_.size()) {
    auto reading = ReadPages(shards_[next_++]);
    co_await reading;
  }
}

Task<void> ClusterExport::ReadPages(const Shard& shard) {
  receiver_.Begin(shard.number);
  for (uint32_t number = 0;; ++number) {
    auto asking = Ask(shard, [&](auto request) {
      request.initPage().setExport(shard.copy);
      request.getPage().setNumber(number);
    });
    const Payload page = co_await asking;
    receiver_.Take(shard.number, page);
    capnp::FlatArrayMessageReader reader(page.words(), {.traversalLimitInWords = kTraversalLimit});
    if (reader.getRoot<wire::ExportAnswer>().getIsLast()) co_return;
  }
}

// ---- ClusterRestore

// An actor in a backup, with its rows.
struct ClusterRestore::Actor {
  SharedExport actor;
  std::vector<SharedExport> rows;
};

Task<ClusterRestore::Outcome> ClusterRestore::Run(Backup backup) {
  const std::vector<HostedType> types = ChooseTypes(backup);
  // A malformed backup must fail before any shard is closed.
  for (size_t part = 0; part < backup.parts; ++part) backup.read(part);
  // No shard is opened before all shards have the note `complete`. So if a shard has this note, all
  // actors are in, and some of them may have run since.
  const std::string begun = backup.name, complete = backup.name + ", complete";
  auto reading = AskAll([](auto request) { request.setReadNote(); });
  const kj::Array<Payload> answers = co_await reading;
  bool all_in = false;
  for (const Payload& answer : answers) {
    capnp::FlatArrayMessageReader reader(answer.words());
    const std::string note = reader.getRoot<wire::ExportAnswer>().getNote().cStr();
    all_in |= note == complete;
    if (note.empty() || note == begun || note == complete) continue;
    kj::throwFatalException(Failed(absl::StrCat(
        "the restore of another backup (", note,
        ") is not finished: run it again, or end it with `troupe restore --give-up`")));
  }
  if (!all_in) {
    auto adding = AddOutlines(types);
    co_await adding;
    auto closing = WriteNotes(begun);
    co_await closing;
    auto importing = ImportAll(backup);
    co_await importing;
  }
  auto completing = WriteNotes(complete);
  co_await completing;
  auto opening = WriteNotes("");
  co_await opening;
  co_return std::move(outcome_);
}

kj::Promise<kj::Array<Payload>> ClusterRestore::AskAll(
    const std::function<void(wire::ExportRequest::Builder)>& question) {
  kj::Vector<kj::Promise<Payload>> answers;
  for (const auto& [shard, name] : ShardsToCall(*client_.map()))
    answers.add(AskShard(*origin_, name, question));
  return kj::joinPromises(answers.releaseAsArray());
}

// Returns the types to restore, and notes the others in `outcome_`.
std::vector<HostedType> ClusterRestore::ChooseTypes(const Backup& backup) {
  for (const std::string& name : backup.without) {
    if (std::ranges::count(backup.types, name, &HostedType::name) > 0) continue;
    kj::throwFatalException(Failed(absl::StrCat("--without: the backup has no actors of the type ",
                                                name, ", only of ", ListTypes(backup.types))));
  }
  std::vector<HostedType> chosen;
  for (const HostedType& type : backup.types) {
    const bool hosted = !ListHostingNodes(*client_.map(), type.id).empty();
    if (std::ranges::count(backup.without, type.name) > 0 || (type.retired && !hosted)) {
      outcome_.left_out[type.id] = type.name;
    } else if (hosted) {
      chosen.push_back(type);
    } else {
      kj::throwFatalException(Failed(
          absl::StrCat("the backup has actors of the type ", type.name,
                       ", and no node of this cluster hosts it. ", HowToRename(type),
                       ". If its actors are not needed any more, add --without ", type.name)));
    }
  }
  return chosen;
}

// Resolves when the map's outlines cover those of `types`. From then on, the cluster refuses every
// program that would misread the backup. Adds none unless all fit.
Task<void> ClusterRestore::AddOutlines(std::vector<HostedType> types) {
  if (types.empty()) co_return;
  const ActorId any{types.front().id, "0"};
  const kj::TimePoint late = client_.timer().now() + ToKj(kOutlinesLimit);
  while (client_.timer().now() < late) {
    auto asking = AskShard(*origin_, any, [](auto request) { request.setReadTypes(); });
    std::vector<HostedType> known = TypesIn(co_await asking);
    std::vector<AddOutline> missing;
    for (const HostedType& type : types) {
      const auto at = std::ranges::find(known, type.id, &HostedType::id);
      if (at != known.end()) {
        const auto both = OutlineAfterRestore(*at, type.outline);
        if (!both.ok()) co_await Fail(std::string(both.status().message()));
        if (std::exchange(at->outline, *both) == *both) continue;
      }
      missing.push_back({type.id, type.outline});
    }
    if (missing.empty()) co_return;
    if (auto room = CheckOutlineBytes(known); !room.ok())
      co_await Fail(std::string(room.message()));
    for (const AddOutline& command : missing) {
      auto adding =
          AskShard(*origin_, any, [&](auto request) { Write(command, request.initAddOutline()); });
      co_await adding;
    }
    auto waiting = client_.timer().afterDelay(ToKj(kOutlinesAgain));
    co_await waiting;
  }
  co_await Fail("the voters have not stored the schemas of the backup: see `troupe status`");
}

Task<void> ClusterRestore::WriteNotes(std::string note) {
  auto writing = AskAll([&](auto request) { request.setWriteNote(note.c_str()); });
  co_await writing;
}

Task<void> ClusterRestore::ImportAll(const Backup& backup) {
  for (size_t part = 0; part < backup.parts; ++part) {
    std::vector<Actor> actors = SplitByActor(backup.read(part));
    std::erase_if(actors, [this](const Actor& one) {
      return outcome_.left_out.contains(one.actor->actor.type);
    });
    size_t running = kImportedAtOnce;
    auto lanes = kj::heapArrayBuilder<kj::Promise<void>>(kImportedAtOnce);
    for (size_t i = 0; i < kImportedAtOnce; ++i) lanes.add(ImportSome(actors, running).AsPromise());
    auto importing = kj::joinPromises(lanes.finish());
    co_await importing;
  }
}

// One of several lanes. If the nodes cannot take that much at once, it leaves the rest to the
// others.
Task<void> ClusterRestore::ImportSome(std::vector<Actor>& left, size_t& lanes) {
  while (!left.empty()) {
    const Actor actor = std::move(left.back());
    left.pop_back();
    const bool alone = lanes == 1;
    auto importing = Import(actor);
    auto imported = co_await Settled(importing);
    if (imported.ok()) {
      ++outcome_.restored;
    } else if (imported.exception().getType() == kj::Exception::Type::FAILED) {
      outcome_.refused.push_back(Words(imported.exception()));
    } else if (alone) {
      co_await Fail(kj::mv(imported.exception()));
    } else {
      left.push_back(actor);
      if (lanes > 1) break;
    }
  }
  --lanes;
}

std::vector<ClusterRestore::Actor> ClusterRestore::SplitByActor(
    const std::vector<SharedExport>& updates) {
  std::map<ActorId, Actor> by_id;
  for (const SharedExport& update : updates) {
    if (const auto row = RowId::Decode(update->actor)) {
      by_id[row->owner].rows.push_back(update);
    } else {
      by_id[update->actor].actor = update;
    }
  }
  std::vector<Actor> out;
  for (auto& [id, exported] : by_id) {
    if (exported.actor == nullptr) continue;
    // Rows of a table that the actor does not use are left over from an unfinished restore.
    const TableSet tables = exported.actor->summary.agenda.tables;
    std::erase_if(exported.rows, [&](const SharedExport& row) {
      const TableSet table = SetOf(TableOfRow(RowId::Decode(row->actor)->id));
      return (tables & table) == 0;
    });
    out.push_back(std::move(exported));
  }
  return out;
}

// Sends the rows first. The last request has the actor, whose agenda makes them visible. So the
// actor never sees some of its rows only, even if the restore is interrupted (P6.26).
Task<void> ClusterRestore::Import(const Actor& actor) {
  std::vector<SharedExport> all = actor.rows;
  all.push_back(actor.actor);
  const std::vector<Payload> requests = EncodeImports(all, kBackupNow);
  for (const Payload& request : requests) {
    auto importing =
        origin_->Call(actor.actor->actor, kActivationInterface, kImportMethod, request, {});
    co_await importing;
  }
}

}  // namespace troupe
