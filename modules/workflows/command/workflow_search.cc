#include "workflow_search.h"

#include <algorithm>
#include <deque>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/client_access.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr uint64_t kWorkflowsAtOnce = 1000;  // The most that an actor answers.
constexpr size_t kActorsAskedAtOnce = 64;    // Bounds the memory of the answers.

class WorkflowSearch {
 public:
  WorkflowSearch(Connection& connection, const CallCommand& command, const WorkflowListing& listing,
                 const VisitWorkflow& visit)
      : connection_(connection),
        command_(command),
        listing_(listing),
        visit_(visit),
        map_(ClientAccess(connection.client).map()),
        left_(listing.limit == 0 ? UINT64_MAX : listing.limit) {}

  int Run() {
    JsonCalls calls(
        ClientAccess(connection_.client).Origin(), [this] { return map_; }, nullptr);
    for (const HostedType& type : map_->types) {
      if (listing_.type ? type.id != *listing_.type : type.retired) continue;
      Try([&] {
        if (calls.SchemaOf(type.id).wait(connection_.wait_scope())->Find("listWorkflows"))
          return VisitType(type.id);
        if (listing_.type) Throw(Failed(absl::StrCat("type ", type.name, " has no workflows")));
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

  ActorQuery Query() const {
    std::vector<std::string> tests =
        listing_.status.empty() ? ListedStatuses() : std::vector{listing_.status};
    for (std::string& test : tests) test.insert(0, "$workflows contains ");
    ActorQuery query = listing_.actors;
    const std::string any = absl::StrJoin(tests, " or ");
    query.where = query.where.empty() ? any : absl::StrCat("(", any, ") and (", query.where, ")");
    return query;
  }

  void VisitType(uint64_t type) {
    for (ActorQuery query = Query(); WantsMore();) {
      query.limit = std::min<uint64_t>(left_, kPageActorsMax);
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
    request.setStatus(listing_.status.c_str());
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
  const WorkflowListing& listing_;
  const VisitWorkflow& visit_;
  const SharedMap map_;
  uint64_t left_;  // How many workflows may still be visited.
  int code_ = 0;
};

}  // namespace

std::vector<std::string> ListedStatuses() {
  using Status = schema::WorkflowInfo::Status;
  std::vector<std::string> names;
  for (const auto one : capnp::Schema::from<Status>().getEnumerants()) {
    if (Status{one.getOrdinal()} != Status::ENDING)
      names.emplace_back(one.getProto().getName().cStr());
  }
  return names;
}

int ForEachWorkflow(Connection& connection, const CallCommand& command,
                    const WorkflowListing& listing, const VisitWorkflow& visit) {
  return WorkflowSearch(connection, command, listing, visit).Run();
}

}  // namespace troupe
