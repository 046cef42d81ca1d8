#include "troupe/http/json/json_workflows.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/json/json_message.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

constexpr const char* kWorkflowStatuses[] = {"running",   "failing", "stuck",
                                             "completed", "failed",  "cancelled"};
constexpr char kListWorkflows[] = "listWorkflows";
constexpr size_t kActorsAskedTogether = 32;  // Bounds the memory of their answers.
constexpr size_t kActorsOfSearchStep = 1000;
constexpr size_t kWorkflowErrorsMax = 10;  // More say that a search is in vain now.
constexpr absl::Duration kWorkflowPageTakes = absl::Seconds(10);

// The numbers are those of kIdBits in workflows/run/history.h, which a build may lack.
std::string IdCondition(const std::string& id) {
  constexpr uint64_t kBits = 24;
  const uint64_t hash =
      SipHash24(0, 0, {reinterpret_cast<const unsigned char*>(id.data()), id.size()});
  return absl::StrCat("not $workflowIds contains known or $workflowIds contains ", hash % kBits,
                      " and $workflowIds contains ", hash / kBits % kBits);
}

class WorkflowFinder {
 public:
  WorkflowFinder(Host& host, JsonCalls& calls, WorkflowFilter filter, WorkflowPaging paging,
                 SendOptions options)
      : host_(host),
        calls_(calls),
        filter_(std::move(filter)),
        paging_(std::move(paging)),
        options_(std::move(options)) {}

  Task<WorkflowPage> Run() {
    std::vector<uint64_t> types;
    for (const HostedType& type : map_->types) {
      const bool is_wanted = filter_.type ? type.id == *filter_.type : !type.retired;
      if (is_wanted && (!paging_.after || type.id >= paging_.after->type)) types.push_back(type.id);
    }
    std::ranges::sort(types);
    for (size_t i = 0; i < types.size() && !page_.next; ++i) {
      auto searching = SearchType(types[i]);
      const auto searched = co_await Settled(searching);
      if (!searched.ok()) page_.errors.push_back(kj::cp(searched.error()));
    }
    co_return std::move(page_);
  }

 private:
  Task<void> SearchType(uint64_t type) {
    auto described = calls_.SchemaOf(type);
    schema_ = co_await described;
    if (schema_->Find(kListWorkflows) == nullptr) {
      if (filter_.type) Throw(Failed(absl::StrCat("type ", schema_->name(), " has no workflows")));
      co_return;
    }
    ActorQuery query = ActorsWithWorkflows(filter_, *map_);
    if (paging_.after && paging_.after->type == type) query.after = paging_.after->key;
    if (query.after && !paging_.after->id.empty()) {
      auto rest = AskAll({*query.after}, paging_.after->id);
      co_await rest;
    }
    // Without an id, each actor that the query finds has a workflow for the page.
    query.limit = filter_.id.empty() ? paging_.limit : kActorsOfSearchStep;
    while (!page_.next) {
      auto listed = NodeQueries(host_, calls_.origin(), map_).List(type, query, options_);
      const ActorPage actors = co_await listed;
      std::vector<std::string> keys;
      keys.reserve(actors.actors.size());
      for (const ListedActor& actor : actors.actors) keys.push_back(actor.key);
      auto asked = AskAll(std::move(keys), "");
      co_await asked;
      if (!actors.next) co_return;
      query.after = actors.next;
    }
  }

  Task<void> AskAll(std::vector<std::string> keys, std::string after) {
    std::deque<kj::Promise<Payload>> asked;
    for (size_t i = 0; i < keys.size() && !page_.next; ++i, asked.pop_front()) {
      while (asked.size() < std::min(kActorsAskedTogether, keys.size() - i))
        asked.push_back(Ask(keys[i + asked.size()], after));
      auto answer = co_await Settled(asked.front());
      if (answer.ok()) {
        Add(keys[i], std::move(answer.value()));
      } else {
        page_.errors.push_back(kj::cp(answer.error()));
      }
      if (!page_.next && (page_.errors.size() >= kWorkflowErrorsMax || host_.clock().Now() > end_))
        page_.next = {schema_->id(), keys[i]};
    }
  }

  kj::Promise<Payload> Ask(const std::string& key, const std::string& after) {
    Json params = Json::Object({{"after", after},
                                {"limit", paging_.limit - page_.workflows.size()},
                                {"status", filter_.status}});
    if (!filter_.id.empty()) params.Add({{"id", filter_.id}});
    const TypeSchema::Method& method = *schema_->Find(kListWorkflows);
    return calls_.Send(method, {schema_->id(), key}, calls_.ParamsOf(method, params.text()),
                       options_);
  }

  void Add(const std::string& key, Payload answer) {
    IncomingMessage message(std::move(answer), calls_.origin());
    const auto results =
        message.root().getAs<capnp::DynamicStruct>(schema_->Find(kListWorkflows)->results);
    const std::string actor = NameOf({schema_->id(), key}, map_.get());
    for (const auto item : results.get("workflows").as<capnp::DynamicList>()) {
      const auto info = item.as<capnp::DynamicStruct>();
      page_.workflows.push_back(
          Json::Raw(ToJson(info, *map_, schema_->plans())).Add({{"actor", actor}}));
      if (page_.workflows.size() < paging_.limit) continue;
      page_.next = {schema_->id(), key, info.get("id").as<capnp::Text>().cStr()};
      return;
    }
  }

  Host& host_;
  JsonCalls& calls_;
  const WorkflowFilter filter_;
  const WorkflowPaging paging_;
  const SendOptions options_;
  const SharedMap map_ = calls_.map();
  const absl::Time end_ = host_.clock().Now() + kWorkflowPageTakes;
  JsonCalls::SharedSchema schema_;  // Of the present type.
  WorkflowPage page_;
};

}  // namespace

absl::Status CheckWorkflowStatus(const std::string& status) {
  if (status.empty() || std::ranges::count(kWorkflowStatuses, status) > 0) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("status: expected one of ",
                                                 absl::StrJoin(kWorkflowStatuses, ", "), ", got \"",
                                                 status, "\""));
}

ActorQuery ActorsWithWorkflows(const WorkflowFilter& filter, const ClusterState& map) {
  constexpr uint32_t kLevelOfIdLabels = 2;  // An older node would refuse the condition.
  std::vector<std::string> statuses;
  for (const std::string status : kWorkflowStatuses) {
    // A workflow that is failing is also running.
    if (filter.status.empty() ? status != "failing" : status == filter.status)
      statuses.push_back("$workflows contains " + status);
  }
  std::vector<std::string> all = {absl::StrJoin(statuses, " or ")};
  if (!filter.id.empty() && map.format_level >= kLevelOfIdLabels)
    all.push_back(IdCondition(filter.id));
  if (!filter.where.empty()) all.push_back(filter.where);
  return {.prefix = filter.prefix, .where = absl::StrCat("(", absl::StrJoin(all, ") and ("), ")")};
}

kj::Promise<WorkflowPage> FindWorkflows(Host& host, JsonCalls& calls, WorkflowFilter filter,
                                        WorkflowPaging paging, SendOptions options) {
  auto finder = kj::heap<WorkflowFinder>(host, calls, std::move(filter), std::move(paging),
                                         std::move(options));
  auto found = finder->Run().AsPromise();
  return found.attach(kj::mv(finder));
}

}  // namespace troupe
