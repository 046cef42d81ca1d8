#include "troupe/membership/voting/announcer.h"

#include <utility>

#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// After a recovery of the cluster, other nodes refuse a process that still has a cluster map from
// before the recovery. If the process has not got the new map within this time, it joins again.
constexpr absl::Duration kOutdatedPatience = absl::Seconds(5);

}  // namespace

void Announcer::TellMap(const SharedMap& map) {
  if (map != maps_.map() || map == told_) return;
  // The watcher gets the maps in their order, although one map may arrive while it handles another.
  TROUPE_INVARIANT(told_ == nullptr || IsNewer(*map, *told_), map->version, told_->version);
  told_ = map;
  watcher_.OnMap(map);
}

void Announcer::TellUnfit(const std::string& why) {
  if (self_.leaving || unfit_) return;
  unfit_ = true;
  watcher_.OnUnfit(why);
}

void Announcer::OnNewGeneration() {
  const ClusterState& map = *maps_.map();
  outdated_since_ = absl::InfiniteFuture();
  self_.log().Warning("the cluster goes on after a recovery",
                      {{"generation", map.generation}, {"version", map.version}});
  if (self_.boot == 0 || self_.leaving) return;  // Not a member yet: continue to join.
  const NodeEntry* entry = map.FindNode(self_.name());
  const bool stays =
      entry != nullptr && entry->boot == self_.boot && entry->state != NodeState::kLeft;
  if (stays) return;
  CastOut("the cluster was recovered without this process, which was taken for lost");
}

void Announcer::OnOutdated(const std::string& detail) {
  if (self_.leaving || maps_.map() == nullptr) return;
  if (outdated_since_ == absl::InfiniteFuture()) outdated_since_ = self_.Now();
  if (self_.Now() - outdated_since_ < kOutdatedPatience) return;
  CastOut(detail);
}

void Announcer::OnForked(const std::string& node) {
  if (self_.leaving) return;
  CastOut("node " + node +
          " has a cluster map with another history, because old copies of data directories were "
          "put back; this node takes that map, and keeps its replicas");
}

void Announcer::CastOut(const std::string& why) {
  if (cast_out_) return;
  cast_out_ = true;
  self_.log().Error("this process has to join again", {{"reason", why}});
  watcher_.OnOutcast({Membership::Watcher::Outcast::Kind::kPutOut, why,
                      AddressesOfNodes(*maps_.map(), self_.name())});
}

void Announcer::TellIfForgotten() {
  if (self_.boot == 0 || asked_to_leave_ || cast_out_) return;
  const NodeEntry* entry = maps_.map()->FindNode(self_.name());
  if (entry != nullptr && (entry->boot != self_.boot || entry->state != NodeState::kLeft)) return;
  watcher_.OnOutcast({Membership::Watcher::Outcast::Kind::kForgotten,
                      "the cluster has forgotten this node, which was marked down",
                      AddressesOfNodes(*maps_.map(), self_.name())});
}

void Announcer::OnMeantCluster(const std::string& why, std::vector<std::string> addresses) {
  if (self_.leaving || cast_out_) return;
  watcher_.OnOutcast({Membership::Watcher::Outcast::Kind::kAlone, why, std::move(addresses)});
}

}  // namespace troupe
