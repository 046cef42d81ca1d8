#include "troupe/actors/client/cluster_finder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

// How often the client checks whether it needs to look up a host name.
constexpr absl::Duration kSeekAgain = absl::Seconds(1);
// After this time without a link to its cluster, the client changes to another cluster as soon as a
// single node of the other cluster answers.
constexpr absl::Duration kGivesUpCluster = absl::Seconds(10);
// How long after the first map the client waits for seeds that this map does not list.
constexpr absl::Duration kWaitsForSeeds = absl::Seconds(1);

bool ListsAddress(const ClusterState& map, const std::string& address) {
  return std::ranges::any_of(map.nodes, [&](const NodeEntry& node) {
    return node.state != NodeState::kLeft && std::ranges::count(node.addresses, address) > 0;
  });
}

}  // namespace

void ClusterFinder::Start() {
  WantSeeds();
  for (const auto& node : seeds_) {
    if (SocketAddress::Parse(node).ok()) continue;
    awaited_.insert(node);
    seeking_.push_back(Seek(node).AsPromise().eagerlyEvaluate(nullptr));
  }
}

void ClusterFinder::WantSeeds() {
  for (const auto& node : seeds_) {
    if (SocketAddress::Parse(node).ok()) Ask(node);
  }
}

void ClusterFinder::Ask(const std::string& address) {
  if (foreign_.contains(address)) return;
  if (!map() && !offers_.contains(address)) awaited_.insert(address);
  links_.Want(address, address, 0);
}

void ClusterFinder::OnOffer(const std::string& node, SharedMap map) {
  offers_[node] = std::move(map);
  awaited_.erase(node);
  Choose();
}

// Chooses the client's cluster among the maps that the seeds have offered. Waits a moment for
// further seeds, unless the chosen map lists them. If the offers are from two clusters, the client
// refuses all calls, because it could otherwise use the wrong one.
void ClusterFinder::Choose() {
  if (map() || offers_.empty()) return;
  const auto all_offers = [this](auto holds) { return std::ranges::all_of(offers_, holds); };
  const bool only_ended = all_offers([&](auto& offer) { return offer.second->cluster == ended_; });
  // A cluster can be chosen if all other offers come from its own nodes. Such a node was restarted
  // without the addresses of the others, and is alone.
  SharedMap chosen;
  bool two = false;
  for (const auto& entry : offers_) {
    const ClusterState& candidate = *entry.second;
    if (candidate.cluster == ended_ && !only_ended) continue;
    if (!all_offers([&](auto& other) {
          return other.second->cluster == candidate.cluster || other.second->cluster == ended_ ||
                 ListsAddress(candidate, other.first);
        })) {
      continue;
    }
    two |= chosen && chosen->cluster != candidate.cluster;
    if (!chosen || chosen->version < candidate.version) chosen = entry.second;
  }
  if (two) chosen = nullptr;
  const auto may_differ = [&](const auto& seed) { return !chosen || !ListsAddress(*chosen, seed); };
  if (patient_ && std::ranges::any_of(awaited_, may_differ)) {
    if (patience_) return;
    auto waited = host_.timer().afterDelay(ToKj(kWaitsForSeeds)).then([this] {
      patient_ = false;
      Choose();
    });
    patience_ = waited.eagerlyEvaluate(nullptr);
    return;
  }
  if (chosen) {
    offers_.clear();
    awaited_.clear();
  } else {
    std::string why = "this client was given nodes of two clusters:";
    for (const auto& [node, offer] : offers_) {
      absl::StrAppend(&why, " ", node, " is in cluster ", offer->cluster.ToString(), ",");
    }
    why.back() = '.';
    router_.RefuseCalls(absl::StrCat(why, " Give it nodes of only one"));
  }
  on_choice_(std::move(chosen));
}

// Looks up the host name `node` again and again, as long as the client has no link or no cluster.
// The map has the addresses of all nodes, but all nodes may have moved to new addresses.
Task<void> ClusterFinder::Seek(std::string node) {
  std::vector<std::string> addresses;  // The result of the last look-up.
  for (;;) {
    if (!map() || !links_.HasLink()) {
      auto looked_up = host_.network().Resolve(node);
      auto found = co_await looked_up;
      if (!map() || !links_.HasLink()) TakeAddresses(node, kj::mv(found), addresses);
      awaited_.erase(node);
      Choose();
    }
    auto pause = host_.timer().afterDelay(ToKj(kSeekAgain));
    co_await pause;
  }
}

void ClusterFinder::TakeAddresses(const std::string& node, std::vector<std::string> found,
                                  std::vector<std::string>& before) {
  if (found.empty()) {
    troubles_[node] = "the name is not known";
    return;
  }
  troubles_.erase(node);
  for (const auto& address : found) Ask(address);
  for (const auto& address : before) {
    if (std::ranges::find(found, address) != found.end()) continue;
    links_.Forget(address);
    offers_.erase(address);
    awaited_.erase(address);
    foreign_.erase(address);
  }
  before = std::move(found);
}

void ClusterFinder::OnLinkUp(const std::string& node, const Link& link) {
  estranged_.erase(node);
  unlinked_since_ = absl::InfiniteFuture();
  if (link.peer().cluster.IsZero() && awaited_.erase(node) > 0) Choose();
}

void ClusterFinder::OnLinkDown(const std::string& node) {
  if (!links_.HasLink()) unlinked_since_ = std::min(unlinked_since_, host_.clock().Now());
  if (awaited_.erase(node) > 0) Choose();
}

// If only a few nodes of the client's map are in another cluster, they may have been restarted
// without the addresses of the other nodes, and the client's cluster still exists. If most nodes
// are in another cluster, the client's cluster must have ended. (A cluster in memory ends when all
// its nodes restart.) The client then changes to the new cluster. The client also changes to the
// new cluster if it has had no link to any node for kGivesUpCluster.
void ClusterFinder::OnOtherCluster(const std::string& node) {
  if (!map()) return;
  const bool gone = host_.clock().Now() - unlinked_since_ >= kGivesUpCluster;
  if (map()->FindNode(node) != nullptr) {
    // If the client has never reached the node at this address, the address may always have led to
    // another cluster from where the client is. That says nothing about the node.
    if (!links_.HasReachedDirectly(node)) return;
    estranged_.insert(node);
  } else if (links_.HasLink() && !ListsAddress(*map(), node) && !links_.IsRelay(node)) {
    host_.log().Warning("a node of another cluster is ignored",
                        {{"node", node}, {"cluster", map()->cluster.ToString()}});
    foreign_.insert(node);
    return links_.Forget(node);
  } else if (!gone) {
    return;
  }
  const auto members = std::count_if(map()->nodes.begin(), map()->nodes.end(),
                                     [](const auto& n) { return n.state != NodeState::kLeft; });
  if (!gone && 2 * estranged_.size() <= static_cast<size_t>(members)) return;
  // Call StartOver() later: it changes links_, and links_ is calling this function now.
  seeking_.push_back(kj::evalLater([this, gone] {
                       if (map() && (gone ? !links_.HasLink() : !estranged_.empty())) StartOver();
                     }).eagerlyEvaluate(nullptr));
}

void ClusterFinder::StartOver() {
  const std::string why =
      absl::StrCat("the nodes have lost cluster ", map()->cluster.ToString(),
                   " and are in another one: the state that actors kept in memory is lost, and it "
                   "is not known whether the call took effect");
  host_.log().Warning("the client goes on with another cluster", {{"reason", why}});
  std::vector<std::string> addresses;
  for (const NodeEntry& node : map()->nodes) {
    if (links_.HasReachedDirectly(node.name))
      addresses.push_back(links_.RouteTo(node.name)->address);
  }
  for (const auto& node : links_.wanted()) links_.Forget(node);
  estranged_.clear();
  troubles_.clear();
  ended_ = map()->cluster;
  patience_.reset();
  patient_ = true;
  router_.ForgetMap(why);
  for (const auto& address : addresses) links_.Want(address, address, 0);
  WantSeeds();
}

}  // namespace troupe
