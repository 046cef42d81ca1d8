#include "workflow_search.h"

#include <algorithm>
#include <deque>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr uint64_t kWorkflowsAtOnce = 1000;  // The most that an actor answers.
constexpr size_t kActorsAskedAtOnce = 64;    // Bounds the memory of the answers.

class WorkflowSearch {
 public:
  WorkflowSearch(Connection& connection, const CallCommand& command, const WorkflowFilter& filter,
                 uint64_t limit, const VisitWorkflow& visit)
      : connection_(connection),
        command_(command),
        filter_(filter),
        visit_(visit),
        map_(ClientAccess(connection.client).map()),
        left_(limit == 0 ? UINT64_MAX : limit) {}

  int Run() {
    JsonCalls calls(
        ClientAccess(connection_.client).Origin(), [this] { return map_; }, nullptr);
    for (const HostedType& type : map_->types) {
      if (filter_.type ? type.id != *filter_.type : type.retired) continue;
      Try([&] {
        if (calls.SchemaOf(type.id).wait(connection_.wait_scope())->Find("listWorkflows"))
          return VisitType(type.id);
        if (filter_.type) Throw(Failed(absl::StrCat("type ", type.name, " has no workflows")));
      });
    }
    return code_;
  }

 private:
  using Page = capnp::Response<schema::HasWorkflows::ListWorkflowsResults>;

  void Try(const std::function<void()>& work) {
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { work(); })) {
      PrintError(Words(*e));
      code_ = 1;
    }
  }
  bool WantsMore() const { return left_ > 0 && std::cout; }

  void VisitType(uint64_t type) {
    for (ActorQuery query = ActorsWithWorkflows(filter_, *map_); WantsMore();) {
      // Many of the actors that may have an id do not.
      query.limit = filter_.id.empty() ? std::min<uint64_t>(left_, kPageActorsMax) : kPageActorsMax;
      const ActorPage page = ActorQueries(connection_.client)
                                 .List(type, query, OptionsOf(command_))
                                 .Wait(connection_.wait_scope());
      std::deque<kj::Promise<Page>> asked;
      for (size_t i = 0; i < page.actors.size() && WantsMore(); ++i, asked.pop_front()) {
        while (asked.size() < std::min(kActorsAskedAtOnce, page.actors.size() - i))
          asked.push_back(Ask({type, page.actors[i + asked.size()].key}, ""));
        Try([&] { VisitActor({type, page.actors[i].key}, kj::mv(asked.front())); });
      }
      if (!page.next) return;
      query.after = page.next;
    }
  }

  kj::Promise<Page> Ask(const ActorId& actor, const std::string& after) {
    auto request = ReferTo<schema::HasWorkflows>(ClientAccess(connection_.client).Origin(), actor,
                                                 OptionsOf(command_))
                       .listWorkflowsRequest();
    request.setAfter(after.c_str());
    request.setStatus(filter_.status.c_str());
    if (!filter_.id.empty()) request.setId(filter_.id.c_str());
    request.setLimit(static_cast<uint16_t>(std::min(left_, kWorkflowsAtOnce)));
    return request.send();
  }

  void VisitActor(const ActorId& actor, kj::Promise<Page> asked) {
    for (;;) {
      const Page page = asked.wait(connection_.wait_scope());
      const auto workflows = page.getWorkflows();
      for (const auto one : workflows) {
        if (!WantsMore()) return;
        --left_;
        visit_(actor, one);
      }
      if (workflows.size() < kWorkflowsAtOnce || !WantsMore()) return;
      asked = Ask(actor, workflows[workflows.size() - 1].getId().cStr());
    }
  }

  Connection& connection_;
  const CallCommand& command_;
  const WorkflowFilter& filter_;
  const VisitWorkflow& visit_;
  const SharedMap map_;
  uint64_t left_;  // How many workflows may still be visited.
  int code_ = 0;
};

}  // namespace

WorkflowFilter FilterOfActors(const std::string& which, const ClusterState& map) {
  if (which == "*") return {};
  const auto first =
      ActorNamed(which.substr(0, which.size() - (which.ends_with('*') ? 1 : 0)), map);
  if (!first.ok()) Throw(Unimplemented(std::string(first.status().message())));
  return {.type = first->type, .prefix = first->key};
}

int ForEachWorkflow(Connection& connection, const CallCommand& command,
                    const WorkflowFilter& filter, uint64_t limit, const VisitWorkflow& visit) {
  return WorkflowSearch(connection, command, filter, limit, visit).Run();
}

}  // namespace troupe
