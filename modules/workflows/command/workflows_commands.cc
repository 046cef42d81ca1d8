// What the module `workflows` adds to the command `troupe`: `troupe actors workflows`.
#include <iostream>

#include "module_commands.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/http/json/json_listing.h"
#include "troupe/http/json/json_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe {
namespace {

constexpr char kWorkflowsEntry[] = R"(
  actors workflows TYPE[/PREFIX]
                           lists their workflows, with what each waits for)";

Task<void> PrintWorkflowsOf(Client& client, const CallCommand& command, ActorId actor) {
  constexpr uint16_t kPage = 1000;
  const std::string name = NameOf(actor, ClientAccess(client).map().get());
  for (std::string after; std::cout;) {
    auto request =
        ReferTo<schema::HasWorkflows>(ClientAccess(client).Origin(), actor, OptionsOf(command))
            .listWorkflowsRequest();
    request.setAfter(after.c_str());
    request.setLimit(kPage);
    kj::Promise<capnp::Response<schema::HasWorkflows::ListWorkflowsResults>> asked = request.send();
    const auto page = co_await asked;
    for (const auto one : page.getWorkflows()) {
      after = one.getId().cStr();
      const auto line =
          kj::str(one.getId(), " ", one.getMethod(), " ", one.getStatus(), " ", one.getDetail());
      std::cout << (command.cluster.json ? Json::Raw(ToJson(one, *ClientAccess(client).map()))
                                               .Add({{"actor", name}})
                                               .text()
                                         : name + " " + Printable(line.cStr()))
                << '\n';
    }
    if (page.getWorkflows().size() < kPage) break;
  }
}

// Calls each actor, so the cold ones are loaded. One that fails does not hide the others.
int PrintWorkflows(Connection& connection, const CallCommand& command, ActorQuery query,
                   uint64_t type) {
  int code = 0;
  query.limit = 1000;
  do {
    const ActorPage page = ActorQueries(connection.client)
                               .List(type, query, OptionsOf(command))
                               .Wait(connection.wait_scope());
    std::vector<Task<void>> open;
    for (const ListedActor& actor : page.actors)
      open.push_back(PrintWorkflowsOf(connection.client, command, {type, actor.key}));
    for (auto& listing : open) {
      KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { listing.Wait(connection.wait_scope()); })) {
        if (e->getType() == kj::Exception::Type::UNIMPLEMENTED)
          throw WithPrefix("the type has no workflows: ", *e);
        PrintError(Words(*e));
        code = 1;
      }
    }
    query.after = page.next;
  } while (query.after && std::cout);
  return code;
}

}  // namespace

void AddWorkflowsCommands(ModuleCommands& modules) {
  modules.help_entries["actors workflows"] = kWorkflowsEntry;
  modules.print_workflows = PrintWorkflows;
}

}  // namespace troupe
