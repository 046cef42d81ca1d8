// What the module `workflows` adds to the command `troupe`, such as `troupe actors workflows`.
#include <algorithm>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/json/json_message.h"
#include "troupe/runtime/printable.h"
#include "workflow_search.h"

namespace troupe {
namespace {

constexpr char kWorkflowsEntry[] = R"(
  actors workflows [TYPE[/PREFIX]]
                           lists workflows, with what each waits for. --status stuck leaves out
                           the others)";

int PrintWorkflows(Connection& connection, const CallCommand& command,
                   const WorkflowListing& listing) {
  const std::vector<std::string> known = ListedStatuses();
  if (!listing.status.empty() && std::ranges::count(known, listing.status) == 0) {
    return RefuseArguments(absl::InvalidArgumentError(
        absl::StrCat("--status: expected one of ", absl::StrJoin(known, ", "), ", got \"",
                     listing.status, "\"")));
  }
  const SharedMap map = ClientAccess(connection.client).map();
  const auto print = [&](const ActorId& actor, schema::WorkflowInfo::Reader one) {
    const std::string name = NameOf(actor, map.get());
    const auto line =
        kj::str(one.getId(), " ", one.getMethod(), " ", one.getStatus(), " ", one.getDetail());
    std::cout << (command.cluster.json ? Json::Raw(ToJson(one, *map)).Add({{"actor", name}}).text()
                                       : name + " " + Printable(line.cStr()))
              << '\n';
  };
  return ForEachWorkflow(connection, command, listing, print);
}

}  // namespace

void AddWorkflowsCommands(ModuleCommands& modules) {
  modules.help_entries["actors workflows"] = kWorkflowsEntry;
  modules.print_workflows = PrintWorkflows;
  AddStuckWorkflowsCommand(modules);
  AddMarkersCommand(modules);
}

}  // namespace troupe
