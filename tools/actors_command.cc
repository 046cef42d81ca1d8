#include "actors_command.h"

#include <algorithm>
#include <deque>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "call_command.h"
#include "connection.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/json/json_listing.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

struct ListFlags {
  std::string where;
  std::string after;
  std::string status;
  uint64_t limit = 0;  // 0: all.
  bool state = false;
};

ActorId FindActor(const std::string& name, const ClusterState& map) {
  auto actor = ActorNamed(name, map);
  if (!actor.ok()) throw Unimplemented(std::string(actor.status().message()));
  return *std::move(actor);
}

// `start` has the type and the prefix.
void PrintActors(Connection& connection, const CallCommand& command, const ListFlags& list,
                 const ActorId& start) {
  Client& client = connection.client;
  const SharedMap map = ClientAccess(client).map();
  JsonCalls calls(
      ClientAccess(client).Origin(), [map] { return map; }, nullptr);
  const auto schema = calls.SchemaOf(start.type).wait(connection.wait_scope());
  ActorQuery query{.prefix = start.key, .where = list.where, .with_state = list.state};
  if (!list.after.empty()) {
    const ActorId last = FindActor(list.after, *map);
    if (last.type != start.type) throw Failed("--after: expected an actor of the listed type");
    query.after = last.key;
  }
  for (uint64_t left = list.limit == 0 ? UINT64_MAX : list.limit; left > 0 && std::cout;) {
    query.limit = std::min<uint64_t>(left, list.state ? 5000 : kPageActorsMax);
    const ActorPage page = ActorQueries(client)
                               .List(start.type, query, OptionsOf(command))
                               .Wait(connection.wait_scope());
    std::string lines;
    const Listing form = command.cluster.json ? Listing::kJson : Listing::kText;
    for (const ListedActor& actor : page.actors)
      lines += LineOf(actor, query, *schema, *map, form) + '\n';
    std::cout << lines << std::flush;
    left = page.next ? left - page.actors.size() : 0;
    query.after = page.next;
  }
}

// Returns 1 if an actor had no state, as `rm` does for a missing file.
int EraseActors(Connection& connection, const CallCommand& command) {
  constexpr size_t kErasedAtOnce = 256;
  std::vector<ActorId> actors;  // A wrong name ends the command before any is erased.
  for (size_t i = 1; i < command.words.size(); ++i)
    actors.push_back(FindActor(command.words[i], *ClientAccess(connection.client).map()));
  int code = 0;
  std::deque<kj::Promise<bool>> open;
  for (size_t done = 0; done < actors.size(); ++done, open.pop_front()) {
    while (open.size() < std::min(kErasedAtOnce, actors.size() - done))
      open.push_back(
          ActorQueries(connection.client).Erase(actors[done + open.size()], OptionsOf(command)));
    const bool had = open.front().wait(connection.wait_scope());
    const std::string& name = command.words[done + 1];
    if (command.cluster.json)
      std::cout << Json::Object({{"actor", name}, {"erased", had}}).text() << std::endl;
    if (had) continue;
    std::cerr << "troupe: " << name << " had no state" << std::endl;
    code = 1;
  }
  return code;
}

absl::Status CheckActorsCommand(const std::vector<std::string>& words, const ListFlags& list) {
  const std::string verb = words.empty() ? "" : words[0];
  const bool fits = verb == "rm"          ? words.size() >= 2
                    : verb == "workflows" ? words.size() <= 2
                                          : (verb == "ls" || verb == "count") && words.size() == 2;
  if (!fits) {
    return absl::InvalidArgumentError(
        "actors: expected ls TYPE[/PREFIX], count TYPE[/PREFIX], workflows [TYPE[/PREFIX]] or rm "
        "TYPE/KEY...");
  }
  for (size_t i = 1; verb == "rm" && i < words.size(); ++i) {
    if (list.where.empty() && words[i].find('/') != std::string::npos) continue;
    return absl::InvalidArgumentError(
        "actors rm: expected TYPE/KEY and no --where; to erase many, give it the output of ls");
  }
  if (verb != "ls" &&
      (!list.after.empty() || list.state || (list.limit > 0 && verb != "workflows")))
    return absl::InvalidArgumentError("--after, --limit and --state are flags of `actors ls`");
  if (verb != "workflows" && !list.status.empty())
    return absl::InvalidArgumentError("--status is a flag of `actors workflows`");
  return absl::OkStatus();
}

void AddListFlags(Flags& flags, ListFlags& list) {
  flags.Text("where", "CONDITION", list.where,
             "With actors: a condition on the state, such as 'total >= 100 and paid = false'.");
  flags.Text("after", "TYPE/KEY", list.after, "With actors ls: begins after this actor.");
  flags.Number("limit", list.limit, {},
               "With actors ls and workflows: how many to show. 0 shows all.");
  flags.Switch("state", list.state, "With actors ls: also shows the states.");
  flags.Text("status", "STATUS", list.status,
             "With actors workflows: running, failing, stuck, completed, failed or cancelled.");
}

}  // namespace

int RunActorsCommand(const std::vector<std::string>& arguments, const ModuleCommands& modules) {
  CallCommand command;
  ListFlags list;
  Flags flags;
  AddClusterFlags(flags, command.cluster);
  AddCallOnlyFlags(flags, command);
  AddListFlags(flags, list);
  flags.Words("", [&command](const std::string& word) {
    command.words.push_back(word);
    return true;
  });
  absl::Status read = flags.Read(arguments);
  read.Update(CheckTimeout(command));
  read.Update(CheckActorsCommand(command.words, list));
  if (!read.ok()) return RefuseArguments(read);
  if (command.words[0] == "workflows" && !modules.print_workflows)
    return RefuseMissingModule("actors workflows", "workflows");

  Connection connection(command.cluster);
  if (command.words[0] == "rm") return EraseActors(connection, command);
  const bool names_type = command.words.size() > 1;
  const ActorId start =
      names_type ? FindActor(command.words[1], *ClientAccess(connection.client).map()) : ActorId();
  if (command.words[0] == "workflows") {
    const WorkflowListing listing{names_type ? std::optional(start.type) : std::nullopt,
                                  {.prefix = start.key, .where = list.where},
                                  list.status,
                                  list.limit};
    return modules.print_workflows(connection, command, listing);
  }
  if (command.words[0] == "ls") {
    PrintActors(connection, command, list, start);
    return 0;
  }
  const uint64_t count =
      ActorQueries(connection.client)
          .Count(start.type, {.prefix = start.key, .where = list.where}, OptionsOf(command))
          .Wait(connection.wait_scope());
  std::cout << (command.cluster.json ? Json::Object({{"count", count}}) : Json(count)).text()
            << std::endl;
  return 0;
}

}  // namespace troupe
