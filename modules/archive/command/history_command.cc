#include "history_command.h"

#include <algorithm>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor_history.h"
#include "backup_source.h"
#include "operator_command.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/http/json/type_schema.h"
#include "troupe/json/json_message.h"
#include "troupe/ops/backup/backup_file.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/printable.h"
#include "troupe/state_map/tree/stored_maps.h"

namespace troupe {
namespace {

constexpr size_t kMapChangesShown = 10;  // Of one point, unless the output is JSON.

struct HistoryRequest {
  std::string actor, from, since, until;
  std::string temp_dir = DefaultDirectoryForBackups();
  bool json = false;
};

// What cannot be read stops nothing, because older versions may be those that the operator needs.
Json JsonOrError(absl::FunctionRef<Json()> read) {
  try {
    return read();
  } catch (const kj::Exception& error) {
    return absl::StrCat("<unreadable: ", Words(error), ">");
  }
}

class HistoryPrinter {
 public:
  HistoryPrinter(const HistoryRequest& request, const ArchivePoint& last, uint64_t type)
      : request_(request), type_(type) {
    UseCatalog(last.catalog());
  }

  void Print(const ActorVersion& version);
  bool has_printed() const { return has_printed_; }

 private:
  // The code of the types and the value, by the name of the map and the key.
  using Entries =
      std::map<std::pair<std::string, std::string>, std::pair<std::string, std::string>>;
  struct Change {
    std::string map;
    Json key;
    std::optional<Json> value;  // Nothing if the entry is erased.
  };

  void UseCatalog(const std::string& catalog);
  Json JsonOf(const std::optional<capnp::StructSchema>& schema, std::string_view bytes) const;
  Json JsonOf(const StoredMapEntry& entry) const;
  std::optional<std::vector<Change>> TakeMaps(const ActorVersion& version);
  static void PrintText(const std::optional<std::vector<Change>>& changes);

  const HistoryRequest& request_;
  const uint64_t type_;
  const kj::Own<CallOrigin> refs_ = OriginOfShownRefs();
  ClusterState names_;  // Has only the types, for the names in refs.
  std::shared_ptr<const TypeSchema> schema_;
  ActorVersion former_;
  std::optional<Entries> entries_ = Entries();  // Those of former_, unless they were too many.
  bool has_printed_ = false;
};

// A point that lacks the type's schema leaves the one that is in use.
void HistoryPrinter::UseCatalog(const std::string& catalog) {
  BackupInfo info = Manifest::Decode(catalog).info;
  names_.types = std::move(info.types);
  for (const std::string& encoded : info.schemas) {
    auto schema = std::make_shared<TypeSchema>(Payload::Own(CopyWords(encoded)));
    if (schema->id() == type_) schema_ = std::move(schema);
  }
}

Json HistoryPrinter::JsonOf(const std::optional<capnp::StructSchema>& schema,
                            std::string_view bytes) const {
  if (!schema && bytes.empty()) return Json::Object({});
  if (!schema) throw Failed("the archive lacks its schema");
  IncomingMessage message(bytes.empty() ? EmptyResults() : Payload::Own(CopyWords(bytes)),
                          Share(refs_));
  return Json::Raw(ToJsonWithoutSecrets(message.root().getAs<capnp::DynamicStruct>(*schema), names_,
                                        schema_->plans()));
}

Json HistoryPrinter::JsonOf(const StoredMapEntry& entry) const {
  if (!entry.has_struct()) return entry.ValueAsJson();
  if (schema_ != nullptr) {
    for (const TypeSchema::StoredMap& map : schema_->maps()) {
      if (map.name == entry.map) return JsonOf(map.values, entry.value);
    }
  }
  throw Failed("the archive lacks its schema");
}

// Returns nothing if the maps have changed, but are too large to be compared.
std::optional<std::vector<HistoryPrinter::Change>> HistoryPrinter::TakeMaps(
    const ActorVersion& version) {
  std::vector<Change> changes;
  if (version.hash_of_pages == former_.hash_of_pages) return changes;
  std::optional<Entries> old = std::exchange(entries_, std::nullopt);
  if (!version.pages) return std::nullopt;
  Entries& now = entries_.emplace();
  StoredMaps maps([&now](const StoredMapEntry& entry) {
    now[{std::string(entry.map), std::string(entry.key)}] = {std::string(entry.code),
                                                             std::string(entry.value)};
  });
  for (const auto& [id, page] : *version.pages) maps.Add(id, *page);
  for (const auto& [map, error] : maps.End())
    PrintError(absl::StrCat("warning: at ", TextOfPoint(version.at), ", ", map, ": ", error));
  if (!version.state) return changes;  // The line says that all is erased.
  if (!old) return std::nullopt;
  const auto add = [&](const Entries::value_type& stored) {
    const auto& [name, typed] = stored;
    const StoredMapEntry entry{name.first, typed.first, name.second, typed.second};
    changes.push_back({name.first, JsonOrError([&] { return entry.KeyAsJson(); }), std::nullopt});
    if (now.contains(name)) changes.back().value = JsonOrError([&] { return JsonOf(entry); });
  };
  for (const auto& entry : now) {
    const auto was = old->extract(entry.first);
    if (!was || was.mapped() != entry.second) add(entry);
  }
  std::ranges::for_each(*old, add);
  return changes;
}

void HistoryPrinter::PrintText(const std::optional<std::vector<Change>>& changes) {
  if (!changes)
    return (void)(std::cout << "  its maps have changed, and are too large to compare\n");
  for (const Change& change :
       std::span(*changes).first(std::min(changes->size(), kMapChangesShown))) {
    std::cout << "  " << Printable(change.map) << '[' << change.key.text() << ']'
              << (change.value ? " = " + change.value->text() : " erased") << '\n';
  }
  if (changes->size() > kMapChangesShown)
    std::cout << "  and " << changes->size() - kMapChangesShown << " more, which --json lists\n";
}

void HistoryPrinter::Print(const ActorVersion& version) {
  if (version.catalog != former_.catalog && version.catalog != nullptr)
    UseCatalog(*version.catalog);
  const std::optional<std::vector<Change>> changes = TakeMaps(version);
  // The same entries may be in other pages.
  if (std::exchange(former_, version).state == version.state && changes && changes->empty()) return;
  has_printed_ = true;
  std::optional<Json> state;
  if (const auto& bytes = version.state)
    state = JsonOrError([&] { return JsonOf(schema_ ? schema_->state() : std::nullopt, *bytes); });
  if (!request_.json) {
    std::cout << TextOfPoint(version.at) << "  " << (state ? state->text() : "erased") << '\n';
    PrintText(changes);
    if (version.is_locked)
      std::cout << "  in a transaction, whose changes a restore of this point may also bring\n";
  } else {
    Json line = Json::Object({{"time", TextOfPoint(version.at)}, {"state", state}});
    if (version.is_locked) line.Add({{"in_transaction", true}});
    if (!changes) {
      line.Add({{"maps_too_large", true}});
    } else if (!changes->empty()) {
      std::vector<Json> list;
      list.reserve(changes->size());
      for (const auto& [map, key, value] : *changes)
        list.push_back(Json::Object({{"map", map}, {"key", key}, {"value", value}}));
      line.Add({{"maps", list}});
    }
    std::cout << line.text() << '\n';
  }
  if (!std::cout.flush()) ThrowUnwritable("the standard output");
}

ActorId ActorOfPoint(const std::string& name, const ArchivePoint& point, const std::string& place) {
  ClusterState names;
  names.types = point.Info().types;
  const auto actor = ActorNamed(name, names);
  if (absl::IsNotFound(actor.status())) {
    std::vector<std::string> known;
    known.reserve(names.types.size());
    for (const HostedType& type : names.types) known.push_back(type.name);
    const std::string type = name.substr(0, name.find('/'));
    throw Failed(
        absl::StrCat(place, " has no type ", type,
                     known.empty() ? "" : "; the nearest known is " + NearestWord(type, known)));
  }
  if (!actor.ok()) throw Failed(std::string(actor.status().message()));
  const auto home = point.manifest().homes.find(actor->type);
  if (home != point.manifest().homes.end() && !point.shards().contains(home->second.first)) {
    throw Failed(absl::StrCat(name, " is kept only in memory, so ", place,
                              " lacks it: the archiver needs --with-memory-only"));
  }
  return *actor;
}

// Returns the exit code. The last whole point before a missing file says nothing of what followed.
int WarnOfBrokenPoints(const ArchiveIndex& index, const std::string& place, absl::Time since,
                       absl::Time until) {
  std::vector<absl::Time> broken = index.BrokenPoints();
  const std::vector<absl::Time> whole = index.WholePoints();
  const auto later = std::ranges::upper_bound(whole, since);
  const absl::Time first = later == whole.begin() ? since : later[-1];
  std::erase_if(broken, [&](absl::Time at) { return at < first || at > until; });
  if (broken.empty()) return 0;
  PrintError(absl::StrCat("this history may lack changes: ", place,
                          " lacks a file for its points from ", TextOfPoint(broken.front()), " to ",
                          TextOfPoint(broken.back()), ": put that file back"));
  return 1;
}

int PrintHistory(const HistoryRequest& request) {
  const auto time = [now = absl::Now()](const std::string& text, absl::Time otherwise) {
    return text.empty() ? otherwise : ParsePointInTime(text, now, absl::LocalTimeZone());
  };
  const absl::Time since = time(request.since, absl::InfinitePast());
  const absl::Time until = time(request.until, absl::InfiniteFuture());
  if (since > until) {
    throw Failed(absl::StrCat("expected --since before --until, got ", TextOfPoint(since), " and ",
                              TextOfPoint(until)));
  }
  if (!ArchiveStore::IsArchive(request.from))
    throw Failed("--from needs what `troupe archive` has written, but " + request.from +
                 " is no archive");
  const ArchiveReader reader(request.from, request.temp_dir);
  const ArchiveIndex index = reader.ReadIndex();
  const std::vector<absl::Time> whole = index.WholePoints();
  const auto end = std::ranges::upper_bound(whole, until);
  const ArchivePoint last = reader.PointAt(end == whole.begin() ? until : end[-1]);
  const ActorId actor = ActorOfPoint(request.actor, last, request.from);
  HistoryPrinter printer(request, last, actor.type);
  const ActorVersion newest =
      ActorHistory(reader, last, actor).Read(index, since, [&printer](const ActorVersion& version) {
        printer.Print(version);
      });
  if (newest.is_locked) {
    PrintError(absl::StrCat("note: at ", TextOfPoint(newest.at), ", ", request.actor,
                            " is in a transaction, whose changes are not shown"));
  }
  const int code = WarnOfBrokenPoints(index, request.from, since, until);
  if (printer.has_printed()) return code;
  const absl::Time first =
      std::min(std::max(since, whole.empty() ? since : whole.front()), newest.at);
  throw Failed(absl::StrCat(request.from, " has no actor ", request.actor, " at any point from ",
                            TextOfPoint(first), " to ", TextOfPoint(newest.at)));
}

}  // namespace

int RunHistoryCommand(const std::vector<std::string>& arguments) {
  HistoryRequest request;
  Flags flags;
  flags.Words("history: expected one actor, got also", [&request](const std::string& word) {
    return std::exchange(request.actor, word).empty();
  });
  flags.Text("from", "ARCHIVE", request.from, "A directory, or rclone:REMOTE:PATH.");
  flags.Text("since", "TIME", request.since,
             "Begins with the state at this time, such as 2027-03-02T14:03:10Z, 14:03 or -10m. A "
             "time without an offset is local.");
  flags.Text("until", "TIME", request.until, "Ends with the state at this time.");
  flags.Switch("json", request.json,
               "Prints a JSON object for each point. An erased state or entry is null.");
  flags.Text("temp-dir", "DIR", request.temp_dir,
             "Where files from rclone are kept while they are read. Or set TMPDIR.");
  absl::Status read = flags.Read(arguments);
  if (read.ok() && request.actor.find('/') == std::string::npos)
    read = absl::InvalidArgumentError("history: expected an actor as TYPE/KEY, such as Cart/alice");
  if (read.ok() && request.from.empty())
    read = absl::InvalidArgumentError("history: name an archive with --from");
  return read.ok() ? PrintHistory(request) : RefuseArguments(read);
}

}  // namespace troupe
