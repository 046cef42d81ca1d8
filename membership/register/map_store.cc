#include "troupe/membership/register/map_store.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/history.h"

namespace troupe {
namespace {

// How many versions a node may be behind and still get a difference instead of the whole map. This
// is enough for a burst of changes while a message is on its way. More would cost memory, because
// each version is kept whole.
constexpr size_t kFormerMax = 16;

// By how many generations a new map may be ahead of this node's map. A map that is further ahead
// must be damaged, and is refused. (A new generation begins when a cluster is recovered after most
// voters were lost.)
constexpr uint64_t kGenerationLeapMax = 1 << 10;

bool LeapsTooFar(const ClusterState& map, uint64_t version, uint64_t generation) {
  return VersionLeapsTooFar(version, map.version) ||
         (map.generation > generation && map.generation - generation > kGenerationLeapMax);
}

}  // namespace

absl::StatusOr<bool> MapStore::Adopt(const ValuePtr& chosen) {
  if (chosen == nullptr || (value_ != nullptr && chosen->contents == value_->contents)) {
    return false;
  }
  auto state = StateOf(*chosen);
  if (!state.ok()) return state.status();
  return Adopt(std::make_shared<const ClusterState>(*std::move(state)), chosen);
}

absl::StatusOr<bool> MapStore::Adopt(uint64_t base, std::span<const std::byte> bytes) {
  absl::StatusOr<ClusterState> state;
  if (base == 0) {
    state = DecodeClusterState(bytes);
  } else if (map_ == nullptr || map_->version != base) {
    return absl::FailedPreconditionError(
        absl::StrCat("a difference from version ", base, ", we have ", version()));
  } else {
    state = ApplyDiff(*map_, bytes);
  }
  if (!state.ok()) return state.status();
  auto value = ValueOf(*state);
  return Adopt(std::make_shared<const ClusterState>(*std::move(state)), std::move(value));
}

absl::StatusOr<bool> MapStore::Adopt(SharedMap map, ValuePtr value) {
  const bool leaps = map_ == nullptr ? LeapsTooFar(*map, 0, 0)
                                     : LeapsTooFar(*map, map_->version, map_->generation);
  if (leaps) {
    return absl::InvalidArgumentError(absl::StrCat("a cluster map with the impossible version ",
                                                   map->version, " of generation ",
                                                   map->generation));
  }
  if (map_ != nullptr) {
    if (map->cluster != map_->cluster) {
      return absl::FailedPreconditionError(absl::StrCat("a cluster map of cluster ",
                                                        map->cluster.ToString(), ", ours is ",
                                                        map_->cluster.ToString()));
    }
    if (!IsNewer(*map, *map_)) return false;
    if (AreForked(HistoryOf(*map), HistoryOf(*map_)))
      return absl::FailedPreconditionError("a cluster map that does not follow from ours");
    former_.push_back(std::move(map_));
    if (former_.size() > kFormerMax) former_.pop_front();
  }
  map_ = std::move(map);
  value_ = std::move(value);
  return true;
}

MapStore::News MapStore::NewsFor(uint64_t have) const {
  News news{version(), 0, {}};
  if (map_ == nullptr || have >= map_->version) return news;
  auto base = std::ranges::find(former_, have, &ClusterState::version);
  const bool follows = base != former_.end() && (*base)->generation == map_->generation;
  if (follows) {
    news.base = have;
    news.bytes = Diff(**base, *map_);
  } else {
    news.bytes = value_->contents;
  }
  return news;
}

}  // namespace troupe
