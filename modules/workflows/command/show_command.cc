// The command `troupe workflows show`, which prints workflows with their steps.
#include <algorithm>
#include <iostream>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/json/json_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"
#include "workflow_search.h"

namespace troupe {
namespace {

// An id such as "1" may be that of a workflow in each actor.
constexpr size_t kWorkflowsShownMax = 20;

using Description = schema::HasWorkflows::DescribeWorkflowResults;

std::string ShownTime(schema::Time::Reader time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(time.getSeconds()),
                          absl::UTCTimeZone());
}

// Prints nothing if `value` is empty.
void PrintField(int indent, const char* name, std::string value) {
  if (value.empty()) return;
  std::ranges::replace_if(
      value, [](char c) { return c == '\n' || c == '\r' || c == '\t'; }, ' ');
  std::cout << absl::StrFormat("%*s%-11s%s\n", indent, "", absl::StrCat(name, ":"),
                               Printable(value));
}

void PrintStep(schema::WorkflowStep::Reader step) {
  constexpr int kIndent = 8;
  // A compensation that is "done" would seem to have run.
  const bool is_note = step.getKind() == schema::WorkflowStep::Kind::NOTE;
  std::cout << absl::StrFormat("%6d  %s  %s: %s%s\n", step.getNumber(), ShownTime(step.getBegan()),
                               Printable(step.getName().cStr()),
                               is_note ? "noted" : kj::str(step.getOutcome()).cStr(),
                               step.getCompensates() ? " (compensates)" : "");
  PrintField(kIndent, "request", step.getRequest().cStr());
  PrintField(kIndent, "arguments", step.getArguments().cStr());
  if (step.getStatus() != 0) PrintField(kIndent, "status", absl::StrCat(step.getStatus()));
  PrintField(kIndent, "answer", step.getAnswer().cStr());
  if (step.getFailedAttempts() > 0)
    PrintField(kIndent, "attempts", absl::StrCat(step.getFailedAttempts(), " have failed"));
  PrintField(kIndent, "error", step.getError().cStr());
}

void PrintHead(const std::string& actor, Description::Reader described) {
  const auto info = described.getWorkflow();
  std::cout << actor << " " << Printable(kj::str(info.getId(), " ", info.getMethod()).cStr()) << " "
            << kj::str(info.getStatus()).cStr() << '\n';
  PrintField(2, "detail", info.getDetail().cStr());
  PrintField(2, "started", ShownTime(info.getStarted()));
  if (info.getEnded().hasSome()) PrintField(2, "ended", ShownTime(info.getEnded().getSome()));
  PrintField(2, "arguments", described.getArguments().cStr());
  PrintField(2, "result", described.getResult().cStr());
  for (const auto signal : described.getSignals()) {
    const std::string what = signal.getName().size() == 0
                                 ? "cancellation"
                                 : kj::str(signal.getName(), " ", signal.getValue()).cStr();
    PrintField(2, "signal",
               absl::StrCat(ShownTime(signal.getArrived()), " ", what,
                            signal.getRead() ? "" : " (not read)"));
  }
}

// With --json, prints one line for each page of steps.
void PrintWorkflow(Connection& connection, const CallCommand& command, const ActorId& actor,
                   const std::string& id) {
  ClientAccess access(connection.client);
  const std::string name = NameOf(actor, access.map().get());
  for (uint32_t from = 0;;) {
    auto request = ReferTo<schema::HasWorkflows>(access.Origin(), actor, OptionsOf(command))
                       .describeWorkflowRequest();
    request.setId(id.c_str());
    request.setFrom(from);
    const auto page = request.send().wait(connection.wait_scope());
    const Description::Reader described = page;
    if (command.cluster.json) {
      std::cout << Json::Raw(ToJson(described, *access.map())).Add({{"actor", name}}).text()
                << '\n';
    } else {
      if (from == 0) PrintHead(name, described);
      for (const auto step : described.getSteps()) PrintStep(step);
    }
    from += described.getSteps().size();
    if (described.getSteps().size() == 0 || from >= described.getWorkflow().getSteps()) return;
  }
}

}  // namespace

int ShowWorkflows(Connection& connection, const CallCommand& command, const std::string& which,
                  const std::string& id) {
  const SharedMap map = ClientAccess(connection.client).map();
  WorkflowFilter filter = FilterOfActors(which, *map);
  if (!which.ends_with('*')) {
    PrintWorkflow(connection, command, {filter.type.value(), filter.prefix}, id);
    return 0;
  }
  filter.id = id;
  std::vector<ActorId> found;
  const int code = ForEachWorkflow(
      connection, command, filter, kWorkflowsShownMax + 1,
      [&found](const ActorId& actor, schema::WorkflowInfo::Reader) { found.push_back(actor); });
  for (size_t i = 0; i < std::min(found.size(), kWorkflowsShownMax); ++i)
    PrintWorkflow(connection, command, found[i], id);
  if (found.size() > kWorkflowsShownMax)
    Throw(
        Failed("more actors have a workflow with this id: put TYPE/KEY or TYPE/PREFIX* before it"));
  if (found.empty() && code == 0)
    Throw(Failed(absl::StrCat("no actor remembers a workflow with the id \"", id, "\"")));
  return code;
}

}  // namespace troupe
