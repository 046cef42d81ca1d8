// What the module `workflows` adds to the command `troupe`, such as `troupe actors workflows`.
#include <iostream>

#include "absl/strings/str_cat.h"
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
  if (const absl::Status known = CheckWorkflowStatus(listing.status); !known.ok())
    return RefuseArguments(absl::InvalidArgumentError(absl::StrCat("--", known.message())));
  const SharedMap map = ClientAccess(connection.client).map();
  const auto print = [&](const ActorId& actor, schema::WorkflowInfo::Reader one) {
    const std::string name = NameOf(actor, map.get());
    const auto line =
        kj::str(one.getId(), " ", one.getMethod(), " ", one.getStatus(), " ", one.getDetail());
    std::cout << (command.cluster.json ? Json::Raw(ToJson(one, *map)).Add({{"actor", name}}).text()
                                       : name + " " + Printable(line.cStr()))
              << '\n';
  };
  const WorkflowFilter filter{listing.type, listing.actors.prefix, listing.actors.where,
                              listing.status};
  return ForEachWorkflow(connection, command, filter, listing.limit, print);
}

}  // namespace

void AddWorkflowsCommands(ModuleCommands& modules) {
  modules.help_entries["actors workflows"] = kWorkflowsEntry;
  modules.print_workflows = PrintWorkflows;
  AddStuckWorkflowsCommand(modules);
  AddMarkersCommand(modules);
}

}  // namespace troupe
