#include "troupe/actors/node/cluster_finder.h"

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

}  // namespace

void ClusterFinder::Start() {
  WantSeeds();
  for (const auto& node : seeds_) {
    if (SocketAddress::Parse(node).ok()) continue;
    seeking_.push_back(Seek(node).AsPromise().eagerlyEvaluate(nullptr));
  }
}

void ClusterFinder::WantSeeds() {
  for (const auto& node : seeds_) {
    if (SocketAddress::Parse(node).ok()) links_.Want(node, node, 0);
  }
}

// Looks up the host name `node` again and again, as long as the client has no link. The cluster map
// has the addresses of all nodes, but all nodes may have moved to new addresses.
Task<void> ClusterFinder::Seek(std::string node) {
  std::vector<std::string> addresses;  // The result of the last look-up.
  for (;;) {
    if (!links_.HasLink()) {
      auto looked_up = host_.network().Resolve(node);
      auto found = co_await looked_up;
      if (!links_.HasLink()) TakeAddresses(node, kj::mv(found), addresses);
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
  for (const auto& address : found) links_.Want(address, address, 0);
  for (const auto& address : before) {
    if (std::ranges::find(found, address) == found.end()) links_.Forget(address);
  }
  before = std::move(found);
}

void ClusterFinder::OnLinkUp(const std::string& node) {
  estranged_.erase(node);
  unlinked_since_ = absl::InfiniteFuture();
}

void ClusterFinder::OnLinkDown() {
  if (!links_.HasLink()) unlinked_since_ = std::min(unlinked_since_, host_.clock().Now());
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
    estranged_.insert(node);
  } else if (!gone) {
    return;
  }
  const auto members = std::count_if(map()->nodes.begin(), map()->nodes.end(),
                                     [](const auto& n) { return n.state != NodeState::kLeft; });
  if (!gone && 2 * estranged_.size() <= static_cast<size_t>(members)) return;
  // Call BeginAnew() later: it changes links_, and links_ is calling this function now.
  seeking_.push_back(kj::evalLater([this, gone] {
                       if (map() && (gone ? !links_.HasLink() : !estranged_.empty())) BeginAnew();
                     }).eagerlyEvaluate(nullptr));
}

void ClusterFinder::OnForeignMap(const std::string& node, const ClusterState& foreign) {
  host_.log().Warning("a node of another cluster is ignored",
                      {{"node", node},
                       {"its_cluster", foreign.cluster.ToString()},
                       {"cluster", map()->cluster.ToString()}});
  links_.Forget(node);
}

void ClusterFinder::BeginAnew() {
  const std::string why =
      absl::StrCat("the nodes have lost cluster ", map()->cluster.ToString(),
                   " and are in another one: the state that actors kept in memory is lost, and it "
                   "is not known whether the call took effect");
  host_.log().Warning("the client goes on with another cluster", {{"reason", why}});
  const std::vector<std::string> addresses = AddressesOfNodes(*map());
  for (const auto& node : links_.wanted()) links_.Forget(node);
  estranged_.clear();
  troubles_.clear();
  router_.ForgetMap(why);
  for (const auto& address : addresses) links_.Want(address, address, 0);
  WantSeeds();
}

}  // namespace troupe
