// The command `troupe markers`, which lists the markers of Patched(), and switches them.
#include <algorithm>
#include <iostream>
#include <map>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"
#include "troupe/runtime/program_build.h"
#include "troupe/runtime/shell_word.h"
#include "troupe/workflows/run/marker_table.h"
#include "troupe/workflows/workflow.h"
#include "workflow_search.h"

namespace troupe {
namespace {

using workflows::MarkerTable;

constexpr char kMarkersEntry[] = R"(
  markers [TYPE]           lists the markers of Patched(), and how many workflows need each path
  markers off|on|auto TYPE NAME
                           sets what a marker answers to workflows that have not asked for it yet)";

// The workflows of one type that have not ended.
struct OpenWorkflows {
  struct Answers {
    uint64_t yes = 0;
    uint64_t no = 0;
    std::map<std::string, uint64_t> by_build;
  };
  std::map<std::string, Answers> markers;
  std::map<std::string, uint64_t> by_build;  // By the name of the build that has begun them.

  void Add(schema::WorkflowInfo::Reader info) {
    const std::string build = info.getBuild().cStr();
    ++by_build[build];
    for (const auto marker : info.getMarkers()) {
      Answers& answers = markers[marker.getName().cStr()];
      ++(marker.getAnswer() ? answers.yes : answers.no);
      ++answers.by_build[build];
    }
  }
};

std::optional<MarkerTable::Switch> SwitchNamed(const std::string& word) {
  using enum MarkerTable::Switch;
  if (word == "auto") return kAuto;
  if (word == "on") return kOn;
  return word == "off" ? std::optional(kOff) : std::nullopt;
}

uint64_t TypeOfMarkers(const std::string& name, const ClusterState& map) {
  const auto actor = ActorNamed(name + "/", map);
  if (!actor.ok()) Throw(Unimplemented(std::string(actor.status().message())));
  return actor->type;
}

// A workflow that an earlier build has begun may have passed the marker's place without it. It gets
// its answer only when it next wakes.
uint64_t CountOlder(const MarkerTable& table, const std::string& marker, OpenWorkflows& open) {
  uint64_t count = 0;
  for (const auto& [name, workflows] : open.by_build) {
    const auto has_it = [&](uint64_t build) {
      return NameOfBuild(build) == name && table.Has(build, marker);
    };
    if (std::ranges::none_of(table.builds(), has_it))
      count += workflows - open.markers[marker].by_build[name];
  }
  return count;
}

void PrintMarkers(const ClusterState& map, const HostedType& type, OpenWorkflows& open,
                  const ClusterAccess& cluster) {
  const MarkerTable table(map.MemoOf(MarkerTable::KeyOfMemo(type.id)));
  for (const std::string& name : table.Names()) open.markers[name];
  for (const auto& [name, answers] : open.markers) {
    const bool is_on = table.IsOn(name, workflows::BuildsOfType(map, type.id));
    const bool is_switched = table.SwitchOf(name) != MarkerTable::Switch::kAuto;
    const uint64_t older = CountOlder(table, name, open);
    if (cluster.json) {
      std::cout << Json::Object({{"type", type.name},
                                 {"marker", name},
                                 {"on", is_on},
                                 {"switched", is_switched},
                                 {"new_path", answers.yes},
                                 {"old_path", answers.no},
                                 {"older", older}})
                       .text()
                << '\n';
      continue;
    }
    std::cout << type.name << " " << QuoteForShell(Printable(name)) << ": "
              << (is_switched ? (is_on ? "switched on" : "switched off")
                              : (is_on ? "on" : "off until all nodes have one build"))
              << "; workflows on the new path: " << answers.yes
              << ", on the old path: " << answers.no << ", older than the marker: " << older;
    if (!is_on && answers.yes == 0) std::cout << "; none needs the new path";
    if (is_on && answers.no + older == 0) std::cout << "; none needs the old path";
    std::cout << '\n';
  }
}

int ListMarkers(Connection& connection, const CallCommand& command) {
  WorkflowFilter filter;
  if (!command.words.empty())
    filter.type = TypeOfMarkers(command.words[0], *ClientAccess(connection.client).map());
  // One pass over all statuses, because a workflow may change its status between two passes.
  std::map<uint64_t, OpenWorkflows> open;
  const auto add = [&open](const ActorId& actor, schema::WorkflowInfo::Reader info) {
    if (info.getStatus() <= schema::WorkflowInfo::Status::STUCK) open[actor.type].Add(info);
  };
  // Counts that lack some workflows would say that a path is free which is not.
  if (const int code = ForEachWorkflow(connection, command, filter, 0, add)) return code;
  const SharedMap map = ClientAccess(connection.client).map();
  for (const HostedType& type : map->types) {
    if (filter.type.value_or(type.id) == type.id)
      PrintMarkers(*map, type, open[type.id], command.cluster);
  }
  return 0;
}

void SwitchMarker(Connection& connection, const CallCommand& command, MarkerTable::Switch to) {
  const ClientAccess access(connection.client);
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): the client replaces its map.
  const SharedMap map = access.map();
  const std::string key = MarkerTable::KeyOfMemo(TypeOfMarkers(command.words[1], *map));
  const std::string& name = command.words[2];
  MarkerTable table(map->MemoOf(key));
  const bool is_known = std::ranges::count(table.Names(), name) > 0;
  if (!table.Set(name, to))
    Throw(Failed(absl::StrCat("a type can have at most ", MarkerTable::kMarkersMax, " markers")));
  connection.ChangeMemo(command.cluster, {key, std::string(map->MemoOf(key)), table.Encode()});
  if (command.cluster.json) {
    std::cout << Json::Object({{"marker", name}, {"known", is_known}}).text() << std::endl;
    return;
  }
  std::cout << command.words[1] << " " << QuoteForShell(Printable(name)) << " is set to "
            << command.words[0]
            << (is_known ? "" : ". The cluster did not know this marker, so check its spelling")
            << std::endl;
}

int RunMarkersCommand(const std::vector<std::string>& arguments) {
  CallCommand command;
  Flags flags;
  AddClusterFlags(flags, command.cluster);
  AddCallOnlyFlags(flags, command);
  flags.Words("", [&command](const std::string& word) {
    command.words.push_back(word);
    return true;
  });
  absl::Status read = flags.Read(arguments);
  read.Update(CheckTimeout(command));
  const auto& words = command.words;
  const auto to = words.empty() ? std::nullopt : SwitchNamed(words[0]);
  if (to ? words.size() != 3 || words[2].size() > kWorkflowNameBytesMax : words.size() > 1) {
    read.Update(absl::InvalidArgumentError(
        "markers: expected at most a type, or else off, on or auto, a type, and a marker's name"));
  }
  if (!read.ok()) return RefuseArguments(read);

  Connection connection(command.cluster);
  if (!to) return ListMarkers(connection, command);
  SwitchMarker(connection, command, *to);
  return 0;
}

}  // namespace

void AddMarkersCommand(ModuleCommands& modules) {
  modules.commands.push_back({"markers", RunMarkersCommand});
  modules.help_entries["markers"] = kMarkersEntry;
}

}  // namespace troupe
