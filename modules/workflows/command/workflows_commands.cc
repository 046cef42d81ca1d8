// What the module `workflows` adds to the command `troupe`: `troupe actors workflows`.
//
// A query finds the actors that have a workflow with the wanted status, without activating any.
// Only these are then asked for their workflows.
#include <algorithm>
#include <deque>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "module_commands.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/json/json_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe {
namespace {

constexpr char kWorkflowsEntry[] = R"(
  actors workflows [TYPE[/PREFIX]]
                           lists workflows, with what each waits for. --status stuck leaves out
                           the others)";

constexpr uint64_t kWorkflowsAtOnce = 1000;  // The most that an actor answers.
constexpr size_t kActorsAskedAtOnce = 64;    // Bounds the memory of the answers.

std::vector<std::string> AllStatuses() {
  std::vector<std::string> names;
  for (const auto one : capnp::Schema::from<schema::WorkflowInfo::Status>().getEnumerants())
    names.push_back(one.getProto().getName().cStr());
  return names;
}

class WorkflowPrinter {
 public:
  WorkflowPrinter(Connection& connection, const CallCommand& command,
                  const WorkflowListing& listing)
      : connection_(connection),
        command_(command),
        listing_(listing),
        map_(ClientAccess(connection.client).map()),
        left_(listing.limit == 0 ? UINT64_MAX : listing.limit) {}

  // Returns the exit code. A type or an actor that fails does not hide the others.
  int Run() {
    JsonCalls calls(
        ClientAccess(connection_.client).Origin(), [this] { return map_; }, nullptr);
    for (const HostedType& type : map_->types) {
      if (listing_.type ? type.id != *listing_.type : type.retired) continue;
      Try([&] {
        if (calls.SchemaOf(type.id).wait(connection_.wait_scope())->Find("listWorkflows"))
          return PrintType(type.id);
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
        listing_.status.empty() ? AllStatuses() : std::vector{listing_.status};
    for (std::string& test : tests) test.insert(0, "$workflows contains ");
    ActorQuery query = listing_.actors;
    const std::string any = absl::StrJoin(tests, " or ");
    query.where = query.where.empty() ? any : absl::StrCat("(", any, ") and (", query.where, ")");
    return query;
  }

  void PrintType(uint64_t type) {
    for (ActorQuery query = Query(); WantsMore();) {
      query.limit = std::min<uint64_t>(left_, kPageActorsMax);
      const ActorPage page = ActorQueries(connection_.client)
                                 .List(type, query, OptionsOf(command_))
                                 .Wait(connection_.wait_scope());
      std::deque<kj::Promise<Page>> asked;
      for (size_t i = 0; i < page.actors.size() && WantsMore(); ++i, asked.pop_front()) {
        while (asked.size() < std::min(kActorsAskedAtOnce, page.actors.size() - i))
          asked.push_back(Ask({type, page.actors[i + asked.size()].key}, ""));
        Try([&] { PrintActor({type, page.actors[i].key}, kj::mv(asked.front())); });
      }
      if (!(query.after = page.next)) return;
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

  void PrintActor(const ActorId& actor, kj::Promise<Page> asked) {
    const std::string name = NameOf(actor, map_.get());
    for (;;) {
      const Page page = asked.wait(connection_.wait_scope());
      const auto workflows = page.getWorkflows();
      for (const auto one : workflows) {
        if (WantsMore()) PrintWorkflow(name, one);
      }
      if (workflows.size() < kWorkflowsAtOnce || !WantsMore()) return;
      asked = Ask(actor, workflows[workflows.size() - 1].getId().cStr());
    }
  }

  void PrintWorkflow(const std::string& actor, schema::WorkflowInfo::Reader one) {
    --left_;
    const auto line =
        kj::str(one.getId(), " ", one.getMethod(), " ", one.getStatus(), " ", one.getDetail());
    std::cout << (command_.cluster.json
                      ? Json::Raw(ToJson(one, *map_)).Add({{"actor", actor}}).text()
                      : actor + " " + Printable(line.cStr()))
              << '\n';
  }

  Connection& connection_;
  const CallCommand& command_;
  const WorkflowListing& listing_;
  const SharedMap map_;
  uint64_t left_;  // How many workflows may still be printed.
  int code_ = 0;
};

int PrintWorkflows(Connection& connection, const CallCommand& command,
                   const WorkflowListing& listing) {
  const std::vector<std::string> known = AllStatuses();
  if (!listing.status.empty() && std::ranges::count(known, listing.status) == 0) {
    return RefuseArguments(absl::InvalidArgumentError(
        absl::StrCat("--status: expected one of ", absl::StrJoin(known, ", "), ", got \"",
                     listing.status, "\"")));
  }
  return WorkflowPrinter(connection, command, listing).Run();
}

}  // namespace

void AddWorkflowsCommands(ModuleCommands& modules) {
  modules.help_entries["actors workflows"] = kWorkflowsEntry;
  modules.print_workflows = PrintWorkflows;
}

}  // namespace troupe
