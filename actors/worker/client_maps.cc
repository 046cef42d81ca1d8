#include "troupe/actors/worker/client_maps.h"

#include <algorithm>

namespace troupe {
namespace {

bool HasSamePrimary(const ShardEntry& a, const ShardEntry& b) {
  return a.primary == b.primary && a.state == b.state;
}

// Returns true if a client can go on with the map `a` although `b` is the newest, because each
// primary in `a` is either still the primary, or has handed over and sends calls back.
bool StillWorks(const ClusterState& a, const ClusterState& b) {
  auto same = [](const ShardEntry& x, const ShardEntry& y) {
    return HasSamePrimary(x, y) || (x.primary != 0 && y.no_wait == x.primary && x.state == y.state);
  };
  return a.generation == b.generation && a.cluster == b.cluster && a.nodes == b.nodes &&
         a.types == b.types && a.roles == b.roles &&
         std::equal(a.shards.begin(), a.shards.end(), b.shards.begin(), b.shards.end(), same);
}

}  // namespace

void ClientMaps::OnMap(const ClusterState* before, const ClusterState& map) {
  interval_ = std::min(interval_, kOtherInterval);
  changed_.reset();
  const bool works = before != nullptr && StillWorks(*before, map);
  if (!works) interval_ = kRouteInterval;
  if (!works || !std::ranges::equal(before->shards, map.shards, HasSamePrimary))
    routes_version_ = map.version;
}

bool ClientMaps::TakeDue(absl::Time now) {
  if (interval_ == absl::InfiniteDuration()) return false;
  if (!changed_) changed_ = now;
  if (now < std::min(sent_ + interval_, *changed_ + kPause)) return false;
  interval_ = absl::InfiniteDuration();
  sent_ = now;
  return true;
}

}  // namespace troupe
