#include "call_command.h"

#include <iostream>
#include <iterator>
#include <utility>

#include "absl/strings/str_join.h"
#include "connection.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/http/json/json_actor.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

absl::StatusOr<CallCommand> Read(const std::string& name,
                                 const std::vector<std::string>& arguments) {
  const size_t most = name == "call" ? 3 : 1;
  const size_t least = name == "call" ? 2 : name == "state" ? 1 : 0;
  const char* const expected = name == "call"    ? "TYPE/KEY METHOD [JSON]"
                               : name == "state" ? "TYPE/KEY"
                                                 : "[TYPE]";
  CallCommand command;
  Flags flags;
  AddClusterFlags(flags, command.cluster);
  AddCallOnlyFlags(flags, command);
  flags.Words(absl::StrCat(name, ": expected ", expected, ", got"), [&](const std::string& word) {
    command.words.push_back(word);
    return command.words.size() <= most;
  });
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (absl::Status valid = CheckTimeout(command); !valid.ok()) return valid;
  if (command.words.size() < least) {
    return absl::InvalidArgumentError(absl::StrCat(name, ": expected ", expected));
  }
  if (name != "schema" && command.words[0].find('/') == std::string::npos) {
    return absl::InvalidArgumentError(absl::StrCat(
        name, ": expected TYPE/KEY, such as Counter/visits, got \"", command.words[0], "\""));
  }
  return command;
}

template <typename T>
T Known(absl::StatusOr<T> found) {
  if (!found.ok()) throw Unimplemented(std::string(found.status().message()));
  return *std::move(found);
}

// Returns the parameters of the call. "-" stands for the standard input.
std::string ParamsOf(const CallCommand& command) {
  if (command.words.size() < 3) return "{}";
  if (command.words[2] != "-") return command.words[2];
  return {std::istreambuf_iterator<char>(std::cin), {}};
}

// The state alone may suggest that the actor exists, or that it has nothing else. A node of
// 1.0.0-rc.1 cannot say.
void NoteWhatStateOmits(Task<ShownActor> showing, const std::string& name, kj::WaitScope& wait) {
  (void)kj::runCatchingExceptions([&] {
    const ShownActor shown = std::move(showing).Wait(wait);
    if (!shown.exists) return PrintError(WhyNoActor(name));
    for (const auto& [subject, items] : shown.lists) {
      if (subject == "maps" && !items.empty())
        PrintError(absl::StrCat(name, " also has maps, which `troupe show` shows"));
    }
  });
}

std::string ListTypesOf(const ClusterState& map, bool json) {
  std::vector<std::string> names;
  for (const HostedType& type : map.types) names.push_back(type.name);
  std::ranges::sort(names);
  return json ? Json::Object({{"types", names}}).text() : absl::StrJoin(names, "\n");
}

}  // namespace

void AddCallOnlyFlags(Flags& flags, CallCommand& command) {
  flags.Text("token", "TOKEN", command.token, "A token of the cluster's permissions.");
  flags.Text("timeout", "TIME", command.timeout, "How long to wait, such as 10s.");
}

absl::Status CheckTimeout(const CallCommand& command) {
  absl::Duration timeout;
  if (command.timeout.empty() || (absl::ParseDuration(command.timeout, &timeout) &&
                                  timeout > absl::ZeroDuration() && timeout <= kDeadlineMax))
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "--timeout: expected a time up to 5m, such as 10s, got \"", command.timeout, "\""));
}

CallOptions OptionsOf(const CallCommand& command) {
  CallOptions options;
  if (!command.token.empty()) options.metadata = {{kAuthorization, command.token}};
  absl::Duration timeout;
  if (absl::ParseDuration(command.timeout, &timeout)) options.deadline = timeout;
  return options;
}

int RunCallCommand(const std::string& name, const std::vector<std::string>& arguments) {
  const auto command = Read(name, arguments);
  if (!command.ok()) return RefuseArguments(command.status());
  Connection connection(command->cluster, OptionsOf(*command).metadata);
  auto& wait = connection.wait_scope();
  Client& client = connection.client;
  const ClusterState& map = *ClientAccess(client).map();
  JsonCalls calls(
      ClientAccess(client).Origin(), [&client] { return ClientAccess(client).map(); }, nullptr);
  const SendOptions options = SendOptions::From(OptionsOf(*command));

  if (name == "schema" && command->words.empty()) {
    std::cout << ListTypesOf(map, command->cluster.json) << std::endl;
    return 0;
  }
  if (name == "schema") {
    const auto schema = calls.SchemaOf(Known(TypeNamed(command->words[0], map))).wait(wait);
    std::cout
        << (command->cluster.json
                ? Json::Object({{"type", schema->name()}, {"schema", schema->ToText()}}).text() +
                      "\n"
                : schema->ToText())
        << std::flush;
    return 0;
  }
  ActorId actor = Known(ActorNamed(command->words[0], map));
  actor.key = UserKey(actor.key);
  const auto schema = calls.SchemaOf(actor.type).wait(wait);
  if (name == "state") {
    std::cout << calls.State(schema, actor, options).wait(wait) << std::endl;
    NoteWhatStateOmits(ShowActor(calls, schema, actor, options), command->words[0], wait);
    return 0;
  }
  const TypeSchema::Method* method = schema->Find(command->words[1]);
  if (method == nullptr) {
    std::vector<std::string> names;
    for (const auto& [known, one] : schema->methods()) names.push_back(known);
    throw Unimplemented(absl::StrCat("type ", schema->name(), " has no method ", command->words[1],
                                     "; expected one of ", absl::StrJoin(names, ", ")));
  }
  std::cout << calls
                   .Call(schema, *method, actor, calls.ParamsOf(*method, ParamsOf(*command)),
                         options)
                   .wait(wait)
            << std::endl;
  return 0;
}

}  // namespace troupe
