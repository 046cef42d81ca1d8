// The command `troupe workflows`, which shows workflows, retries stuck ones, or lets them fail.
#include <deque>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/workflows/step_details.h"
#include "workflow_search.h"

namespace troupe {
namespace {

constexpr char kStuckEntry[] = R"(
  workflows show [WHICH] ID
                           shows the workflows with this id: their arguments, steps and result.
                           WHICH is TYPE/KEY, TYPE/PREFIX* or *, which is the default
  workflows retry WHICH [ID]
                           tries stuck and failing workflows again now
  workflows fail WHICH [ID]
                           lets stuck workflows fail, so that they compensate; needs --yes)";

constexpr size_t kStuckCallsAtOnce = 64;  // Each lets an actor replay a workflow.

struct StuckWorkflow {
  ActorId actor;
  std::string id;
};

absl::Status CheckStuckWords(const std::vector<std::string>& words, bool confirmed) {
  const bool shows = !words.empty() && words[0] == "show";
  if (shows && (words.size() != 3 || words[2].empty())) {
    return absl::InvalidArgumentError(
        "workflows show: expected an id, perhaps after TYPE/KEY, TYPE/PREFIX* or *");
  }
  if (words.size() < 2 || words.size() > 3 ||
      (!shows && words[0] != "retry" && words[0] != "fail") ||
      (words[1] != "*" && words[1].find('/') == std::string::npos)) {
    return absl::InvalidArgumentError(
        "workflows: expected show, retry or fail, then TYPE/KEY, TYPE/PREFIX* or *, and perhaps an "
        "id");
  }
  if (words[0] != "fail" || confirmed) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "workflows: a workflow that fails undoes its steps, and no later build can continue it; add "
      "--yes to confirm this");
}

// Returns the exit code of the search.
int FindStuck(Connection& connection, const CallCommand& command, std::vector<StuckWorkflow>& out) {
  const std::string& which = command.words[1];
  const SharedMap map = ClientAccess(connection.client).map();
  WorkflowFilter filter = FilterOfActors(which, *map);
  const auto add = [&](const ActorId& actor, schema::WorkflowInfo::Reader info) {
    const std::string id = info.getId().cStr();
    // A stuck workflow may be failing, too.
    if (filter.status == "failing" && info.getStatus() == schema::WorkflowInfo::Status::STUCK)
      return;
    if ((which.ends_with('*') || actor.key == filter.prefix) &&
        (command.words.size() == 2 || id == command.words[2]))
      out.push_back({actor, id});
  };
  filter.status = "stuck";
  const int code = ForEachWorkflow(connection, command, filter, 0, add);
  if (command.words[0] != "retry" || map->format_level < workflows::kLevelOfDetails) return code;
  filter.status = "failing";
  return std::max(code, ForEachWorkflow(connection, command, filter, 0, add));
}

// Resolves to false if the workflow has gone on since it was found.
kj::Promise<bool> RetryOrFail(Connection& connection, const CallCommand& command,
                              const StuckWorkflow& workflow) {
  auto actor = ReferTo<schema::HasWorkflows>(ClientAccess(connection.client).Origin(),
                                             workflow.actor, OptionsOf(command));
  const auto send = [&workflow](auto request) -> kj::Promise<bool> {
    request.setId(workflow.id.c_str());
    return request.send().then([](auto&& results) { return results.getWasStuck(); });
  };
  if (command.words[0] == "retry") return send(actor.retryStuckWorkflowRequest());
  return send(actor.failStuckWorkflowRequest());
}

int RunStuckCommand(const std::vector<std::string>& arguments) {
  CallCommand command;
  bool confirmed = false;
  Flags flags;
  AddClusterFlags(flags, command.cluster);
  AddCallOnlyFlags(flags, command);
  flags.Switch("yes", confirmed, "Confirms fail.");
  flags.Words("", [&command](const std::string& word) {
    command.words.push_back(word);
    return true;
  });
  absl::Status read = flags.Read(arguments);
  read.Update(CheckTimeout(command));
  if (command.words.size() == 2 && command.words[0] == "show")
    command.words.insert(command.words.begin() + 1, "*");
  read.Update(CheckStuckWords(command.words, confirmed));
  if (!read.ok()) return RefuseArguments(read);

  Connection connection(command.cluster);
  if (command.words[0] == "show")
    return ShowWorkflows(connection, command, command.words[1], command.words[2]);
  std::vector<StuckWorkflow> stuck;
  int code = FindStuck(connection, command, stuck);
  uint64_t count = 0;
  std::deque<kj::Promise<bool>> open;
  for (size_t next = 0; next < stuck.size() || !open.empty(); open.pop_front()) {
    while (next < stuck.size() && open.size() < kStuckCallsAtOnce)
      open.push_back(RetryOrFail(connection, command, stuck[next++]));
    const auto await = [&] { count += open.front().wait(connection.wait_scope()) ? 1 : 0; };
    KJ_IF_MAYBE (error, kj::runCatchingExceptions(await)) {
      PrintError(Words(*error));
      code = 1;
    }
  }
  const char* const done = command.words[0] == "retry" ? "retried" : "failed";
  std::cout << (command.cluster.json ? Json::Object({{done, count}}).text()
                                     : absl::StrCat(done, ": ", count))
            << std::endl;
  return code;
}

}  // namespace

void AddStuckWorkflowsCommand(ModuleCommands& modules) {
  modules.commands.push_back({"workflows", RunStuckCommand});
  modules.help_entries["workflows"] = kStuckEntry;
}

}  // namespace troupe
