#include "troupe/dashboard/server/status_feed.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/ops/status/findings.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

Json JsonOfRate(const CallRate& rate) {
  return Json::Object({{"calls", Json::Fixed(rate.calls, 1)},
                       {"failed", Json::Fixed(rate.failed, 1)},
                       {"refused", Json::Fixed(rate.refused, 1)},
                       {"unanswered", rate.unanswered},
                       {"median_ms", Json::Fixed(absl::ToDoubleMilliseconds(rate.median), 2)},
                       {"p99_ms", Json::Fixed(absl::ToDoubleMilliseconds(rate.p99), 2)}});
}

Json JsonOfCalls(const ClusterWatch& watch) {
  std::vector<Json> nodes, types;
  for (const NodeRow& node : watch.report().nodes) {
    nodes.push_back(JsonOfRate(watch.rates().OfNode(node.name)).Add({{"node", node.name}}));
  }
  for (const auto& [id, rate] : watch.rates().ByType()) {
    const HostedType* type = watch.map()->FindType(id);
    if (type != nullptr) types.push_back(JsonOfRate(rate).Add({{"type", type->name}}));
  }
  return JsonOfRate(watch.rates().OfAll()).Add({{"nodes", nodes}, {"types", types}});
}

Json JsonOfEvents(const ClusterLog& log, absl::Time now) {
  std::vector<Json> events;
  for (const ClusterEvent& event : log.events()) {
    events.push_back(
        Json::Object({{"seconds_ago", Json::Fixed(absl::ToDoubleSeconds(now - event.at), 1)},
                      {"grade", NameOf(event.grade)},
                      {"text", event.text}}));
  }
  return events;
}

// Returns for each node three lists of shards: those of which the node has the primary, a follower,
// or a learner.
Json JsonOfPlacement(const ClusterState& map) {
  std::vector<Json> nodes;
  for (const NodeEntry& node : map.nodes) {
    if (node.state == NodeState::kLeft) continue;
    std::vector<ShardId> primaries, followers, learners;
    for (ShardId id = 0; id < map.shards.size(); ++id) {
      const ShardEntry& shard = map.shards[id];
      if (shard.primary == node.boot) {
        primaries.push_back(id);
      } else if (std::ranges::binary_search(shard.isr, node.boot)) {
        followers.push_back(id);
      } else if (std::ranges::binary_search(shard.learners, node.boot)) {
        learners.push_back(id);
      }
    }
    nodes.push_back(Json::Object({{"node", node.name},
                                  {"primaries", primaries},
                                  {"followers", followers},
                                  {"learners", learners}}));
  }
  return Json::Object({{"shards", map.shards.size()}, {"nodes", nodes}});
}

}  // namespace

std::string StatusFeed::WhyNot(const std::string& address) const {
  const auto own = readers_of_.find(address);
  const bool many = own != readers_of_.end() && own->second >= kReadersOfAddressMax;
  if (many || readers_ >= kReadersMax) {
    return absl::StrCat(readers_, " dashboards read from this worker of the node; at most ",
                        kReadersMax, " are allowed, and ", kReadersOfAddressMax, " of one address");
  }
  return pages_.map() == nullptr ? "this node has no cluster map yet" : "";
}

kj::Promise<void> StatusFeed::Reader::Next() {
  if (feed_.watch_ == nullptr) {
    ClientOptions options{.nodes = {}, .cluster_name = feed_.pages_.cluster(), .name = "dashboard"};
    for (const NodeEntry& node : feed_.pages_.map()->nodes) {
      if (node.state == NodeState::kLeft || node.addresses.empty()) continue;
      options.nodes.push_back(node.addresses.front());
    }
    feed_.watch_ = std::make_unique<ClusterWatch>(feed_.host_, std::move(options), feed_.log_);
  }
  return feed_.watch_->After(seen_).then([this] { seen_ = feed_.watch_->reports(); });
}

std::string StatusFeed::Reader::Status() const {
  const ClusterWatch& watch = *feed_.watch_;
  std::vector<Json> findings;
  for (const Finding& finding : FindingsOf(watch.report())) {
    findings.push_back(Json::Object(
        {{"grade", NameOf(finding.grade)}, {"text", finding.text}, {"advice", finding.advice}}));
  }
  return Json::Object({{"node", feed_.pages_.node()},
                       {"findings", findings},
                       {"calls", JsonOfCalls(watch)},
                       {"events", JsonOfEvents(feed_.log_, feed_.host_.clock().Now())},
                       {"status", JsonOf(watch.report())}})
      .text();
}

std::string StatusFeed::Reader::Events() {
  const ClusterState& map = *feed_.watch_->map();
  std::string out;
  if (std::exchange(map_version_, map.version) != map.version) {
    absl::StrAppend(&out, "event: shards\ndata: ", JsonOfPlacement(map).text(), "\n\n");
  }
  return absl::StrCat(out, "event: status\ndata: ", Status(), "\n\n");
}

}  // namespace troupe
