#include "troupe/membership/joining/lone_founder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/rpc/codec.h"
#include "troupe/rpc/link_rpc.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr absl::Duration kLoneAskLimit = absl::Seconds(2);
constexpr absl::Duration kLoneAskAgain = absl::Seconds(2);

}  // namespace

LoneFounder::LoneFounder(Self& self, MapStore& maps, Announcer& announcer)
    : self_(self),
      maps_(maps),
      announcer_(announcer),
      tasks_(self.log(), "asking another cluster failed") {}

bool LoneFounder::IsAlone() const {
  const SharedMap& map = maps_.map();
  return map != nullptr && map->nodes.size() == 1 && map->nodes.front().name == self_.name();
}

void LoneFounder::OnHello(const Introduction& theirs) {
  if (theirs.cluster.IsZero() || theirs.cluster == self_.cluster || theirs.boot == 0) return;
  if (theirs.role != Role::kNode || theirs.cluster_name != self_.options.cluster_name) return;
  // Ignore a process that wants to reach another node and expects that node at this address.
  if (!theirs.target.empty() && theirs.target != self_.name()) return;
  if (!IsAlone() || asking_ || self_.Now() < not_before_ || theirs.address.empty()) return;
  asking_ = true;
  not_before_ = self_.Now() + kLoneAskAgain;
  // Introduce this node as a member of no cluster. The other node belongs to a different cluster,
  // and would otherwise refuse the connection.
  Introduction stranger = self_.Introduce();
  stranger.cluster = {};
  stranger.generation = 0;
  stranger.boot = 0;
  stranger.map_version = 0;
  auto ask = [this, cluster = theirs.cluster](Link& link) {
    auto pulled = link.rpc().Remote<control::Peer>().pullMapRequest().send();
    return pulled.then([this, cluster](auto&& news) {
      auto map = DecodeClusterState(codec::AsStd(news.getBytes()));
      if (IsAlone() && map.ok() && map->cluster == cluster) OnTheirMap(*map);
    });
  };
  tasks_.add(
      VisitAddress(self_.host, theirs.address, std::move(stranger), kLoneAskLimit, kj::mv(ask))
          .then([this](Visit&&) { asking_ = false; }));
}

void LoneFounder::OnTheirMap(const ClusterState& theirs) {
  const auto up = CountUp(theirs);
  const bool meant = up > 1 || (up == 1 && theirs.cluster < maps_.map()->cluster);
  if (!meant) return;
  std::vector<std::string> addresses;
  for (const NodeEntry& node : theirs.nodes) {
    const bool there = node.state == NodeState::kUp && node.name != self_.name();
    if (there && !node.addresses.empty()) addresses.push_back(node.addresses.front());
  }
  if (addresses.empty()) return;
  announcer_.OnMeantCluster(absl::StrCat("this node founded a cluster alone, but cluster ",
                                         theirs.cluster.ToString(), " of ", up, " nodes lists it"),
                            std::move(addresses));
}

}  // namespace troupe
