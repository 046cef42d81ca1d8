#include "show_command.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "call_command.h"
#include "connection.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/http/json/json_actor.h"
#include "troupe/http/json/json_patch.h"
#include "troupe/http/json/json_repairs.h"
#include "troupe/json/json_document.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"
#include "troupe/runtime/shell_word.h"

namespace troupe {
namespace {

constexpr size_t kPreviewedEntries = 10;
constexpr size_t kEntriesAtOnce = 1000;

struct ShowFlags {
  CallCommand call;
  std::string map;
  std::string from;
  uint64_t limit = 0;  // 0: all.
  std::string version;
  std::string reason;
};

absl::StatusOr<ShowFlags> ReadShowFlags(const std::string& name,
                                        const std::vector<std::string>& arguments) {
  const bool patches = name == "patch";
  ShowFlags read;
  Flags flags;
  AddClusterFlags(flags, read.call.cluster);
  AddCallOnlyFlags(flags, read.call);
  if (patches) {
    flags.Text("version", "VERSION", read.version,
               "The version that `troupe show` has shown. Without it, nothing is changed.");
    flags.Text("reason", "TEXT", read.reason, "Why the state is changed, for the record.");
  } else {
    flags.Text("map", "NAME", read.map, "Shows only the entries of this map.");
    flags.Text("from", "KEY", read.from, "With --map: begins at this key.");
    flags.Number("limit", read.limit, {}, "With --map: how many entries to show. 0 shows all.");
  }
  flags.Words("", [&read](const std::string& word) {
    read.call.words.push_back(word);
    return true;
  });
  absl::Status status = flags.Read(arguments);
  status.Update(CheckTimeout(read.call));
  if (!status.ok()) return status;
  const std::vector<std::string>& words = read.call.words;
  if (words.size() != (patches ? 2 : 1) || words[0].find('/') == std::string::npos)
    return absl::InvalidArgumentError(name + ": expected TYPE/KEY" + (patches ? " JSON" : ""));
  if (read.map.empty() && (!read.from.empty() || read.limit > 0))
    return absl::InvalidArgumentError("show: --from and --limit need --map");
  if (!read.version.empty() && absl::StripAsciiWhitespace(read.reason).empty())
    return absl::InvalidArgumentError("patch: say why by --reason");
  return read;
}

// Returns the items of the first list in a JSON object.
std::vector<Json> ItemsOfFirstList(const std::string& json) {
  const JsonDocument document(json);
  std::vector<Json> items;
  for (const auto [name, value] : document.root().members()) {
    if (!value.is_list()) continue;
    for (const JsonValue& item : value.items()) items.push_back(Json::Raw(item.Spelling()));
    break;
  }
  return items;
}

class ActorShower {
 public:
  explicit ActorShower(const ShowFlags& flags)
      : flags_(flags),
        connection_(flags.call.cluster, OptionsOf(flags.call).metadata),
        calls_(
            ClientAccess(connection_.client).Origin(), [map = map_] { return map; }, nullptr) {
    auto actor = ActorNamed(flags.call.words[0], *map_);
    if (!actor.ok()) Throw(Unimplemented(std::string(actor.status().message())));
    actor_ = {actor->type, UserKey(actor->key)};
    name_ = NameOf(actor_, map_.get());
    schema_ = calls_.SchemaOf(actor_.type).wait(wait_);
  }

  int ShowAll() {
    ShownActor shown = ShowActor(calls_, schema_, actor_, options_).Wait(wait_);
    if (shown.exists && schema_->Find("listWorkflows") != nullptr)
      AddList(shown, "workflows", &ActorShower::ListWorkflows);
    AddList(shown, "dead_letters", &ActorShower::ListDeadLetters);
    if (flags_.call.cluster.json) {
      Json object = Json::Object({{"actor", name_}, {"exists", shown.exists}});
      std::cout << shown.AddTo(object).text() << "\n";
    } else {
      if (shown.exists)
        std::cout << name_ << "\nversion: " << shown.version << "\nstate: " << shown.state << "\n";
      for (const auto& [subject, items] : shown.lists) PrintList(subject, items);
    }
    std::cout << std::flush;
    if (!shown.exists) Throw(Failed(WhyNoActor(name_)));
    for (const std::string& error : errors_) PrintError(error);
    return errors_.empty() ? 0 : 1;
  }

  int ShowEntries() {
    ShowsRows::EntryRequest request{flags_.map, std::nullopt, std::nullopt};
    if (!flags_.from.empty()) request.from = flags_.from;
    for (uint64_t left = flags_.limit == 0 ? UINT64_MAX : flags_.limit; left > 0 && std::cout;) {
      request.most = std::min<uint64_t>(left, kEntriesAtOnce);
      const ShownMapPage page = ShowMap(calls_, schema_, actor_, request, options_).Wait(wait_);
      if (!page.actor_exists) Throw(Failed(WhyNoActor(name_)));
      for (const Json& entry : page.entries) std::cout << entry.text() << "\n";
      left = page.next ? left - page.entries.size() : 0;
      request.after = page.next;
    }
    std::cout << std::flush;
    return 0;
  }

  int Patch() {
    const std::string& word = flags_.call.words[1];
    const std::string json =
        word == "-" ? std::string(std::istreambuf_iterator<char>(std::cin), {}) : word;
    const ShownActor shown = ShowActor(calls_, schema_, actor_, options_).Wait(wait_);
    if (!shown.exists) Throw(Failed(WhyNoActor(name_)));
    if (!flags_.version.empty() && flags_.version != shown.version) Throw(StateHasChanged(name_));
    NodeQueries::Patch patch = ReadPatch(calls_, *schema_, shown, json);
    const auto show = [&](const Payload& snapshot) {
      return ShowFields(calls_, *schema_, schema_->state().value_or(capnp::StructSchema()),
                        snapshot, patch.fields);
    };
    const std::string before = show(shown.snapshot);
    const std::string after = show(patch.values);
    const bool applies = !flags_.version.empty();
    std::string version = shown.version;
    if (applies) {
      const char* const user = std::getenv("USER");  // NOLINT(concurrency-mt-unsafe)
      patch.claimed_name = user == nullptr ? "" : user;
      patch.reason = flags_.reason;
      version = NodeQueries(ClientAccess(connection_.client).host(), calls_.origin(), map_)
                    .Apply(actor_, patch, options_)
                    .wait(wait_);
    }
    if (flags_.call.cluster.json) {
      std::cout << Json::Object({{"patched", applies},
                                 {"version", version},
                                 {"before", Json::Raw(before)},
                                 {"after", Json::Raw(after)}})
                       .text();
    } else {
      std::cout << "before:  " << before << "\nafter:   " << after;
      if (applies) std::cout << "\nversion: " << version;
    }
    std::cout << std::endl;
    if (applies) return 0;
    Throw(Failed(absl::StrCat("nothing is changed yet; to apply this, add --version ", version,
                              " --reason TEXT")));
  }

 private:
  using Lister = std::vector<Json> (ActorShower::*)();

  // The rest of the actor is worth seeing even if this list cannot be had.
  void AddList(ShownActor& shown, const std::string& subject, Lister list) {
    try {
      shown.lists.emplace_back(subject, (this->*list)());
    } catch (const kj::Exception& error) {
      errors_.push_back(absl::StrCat("its ", Heading(subject), " are left out: ", Words(error)));
    }
  }

  std::vector<Json> ListWorkflows() {
    const TypeSchema::Method& method = *schema_->Find("listWorkflows");
    return ItemsOfFirstList(
        calls_.Call(schema_, method, actor_, calls_.ParamsOf(method, ""), options_).wait(wait_));
  }

  std::vector<Json> ListDeadLetters() {
    const RepairRequest request{RepairSubject::kDeadLetters, RepairAction::kShow, name_};
    RepairReport report = Repair(connection_.client, request).Wait(wait_);
    if (!report.errors.empty()) Throw(report.errors.front());
    std::erase_if(report.entries, [this](const RepairEntry& one) { return one.actor != name_; });
    report = WithParamsAsJson(calls_, std::move(report)).wait(wait_);
    return ItemsOfFirstList(JsonOfRepair(request.subject, report).text());
  }

  static std::string Heading(const std::string& subject) {
    return absl::StrReplaceAll(subject, {{"_", " "}});
  }

  void PrintList(const std::string& subject, const std::vector<Json>& items) {
    if (!items.empty() && subject != "maps") std::cout << Heading(subject) << ":\n";
    for (const Json& item : items) {
      if (subject == "maps") {
        PrintMap(JsonDocument(item.text()).root());
      } else {
        std::cout << "  " << item.text() << "\n";
      }
    }
  }

  void PrintMap(const JsonValue& map) {
    const ShowsRows::EntryRequest request{std::string(map["name"].text()), std::nullopt,
                                          std::nullopt, kPreviewedEntries};
    const ShownMapPage page = ShowMap(calls_, schema_, actor_, request, options_).Wait(wait_);
    std::cout << "map " << Printable(request.name) << ", size " << map["size"].Spelling() << ":\n";
    for (const Json& entry : page.entries) std::cout << "  " << entry.text() << "\n";
    if (page.next) std::cout << "  and more: add --map " << QuoteForShell(request.name) << "\n";
  }

  const ShowFlags& flags_;
  Connection connection_;
  kj::WaitScope& wait_ = connection_.wait_scope();
  const SharedMap map_ = ClientAccess(connection_.client).map();
  JsonCalls calls_;
  const SendOptions options_ = SendOptions::From(OptionsOf(flags_.call));
  ActorId actor_;
  std::string name_;
  JsonCalls::SharedSchema schema_;
  std::vector<std::string> errors_;
};

}  // namespace

int RunShowCommand(const std::string& name, const std::vector<std::string>& arguments) {
  const auto flags = ReadShowFlags(name, arguments);
  if (!flags.ok()) return RefuseArguments(flags.status());
  ActorShower shower(*flags);
  if (name == "patch") return shower.Patch();
  return flags->map.empty() ? shower.ShowAll() : shower.ShowEntries();
}

}  // namespace troupe
