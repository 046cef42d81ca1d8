#include "troupe/testing/open_workflows.h"

#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/client_access.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe::testing {

Task<std::vector<OpenWorkflow>> AskForOpenWorkflows(Client& client, ActorId actor,
                                                    std::string actor_name) {
  using Admin = schema::HasWorkflows;
  using Status = schema::WorkflowInfo::Status;
  const uint16_t list = capnp::Schema::from<Admin>().getMethodByName("listWorkflows").getOrdinal();
  std::vector<OpenWorkflow> open;
  for (std::string after;;) {
    capnp::MallocMessageBuilder params;
    params.initRoot<Admin::ListWorkflowsParams>().setAfter(after.c_str());
    auto asked = ClientAccess(client).Origin()->Call(actor, capnp::typeId<Admin>(), list,
                                                     Payload::Of(params), {});
    auto answer = co_await Settled(asked);
    if (!answer.ok()) co_return open;
    IncomingMessage results(std::move(answer.value()), ClientAccess(client).Origin());
    const auto page = results.root().getAs<Admin::ListWorkflowsResults>().getWorkflows();
    if (page.size() == 0) co_return open;
    for (const auto info : page) {
      after = info.getId().cStr();
      if (info.getStatus() != Status::RUNNING && info.getStatus() != Status::STUCK) continue;
      open.push_back({.actor = actor_name,
                      .id = after,
                      .method = info.getMethod().cStr(),
                      .detail = info.getDetail().cStr(),
                      .stuck = info.getStatus() == Status::STUCK,
                      .has_due_time = info.getDue().isSome(),
                      .only_signals = info.getOnlySignals()});
    }
  }
}

}  // namespace troupe::testing
