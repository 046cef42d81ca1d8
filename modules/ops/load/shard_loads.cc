#include "troupe/ops/load/shard_loads.h"

#include <algorithm>
#include <cmath>

namespace troupe {
namespace {

// When this worker agrees to take over a shard, it assumes for this long that the shard has the
// load that the old primary measured. That covers the hand-over and the measurement in progress.
constexpr absl::Duration kExpectedFor = absl::Seconds(4);

WorkerShare RoundedShare(double load) { return static_cast<WorkerShare>(std::lround(load)); }

}  // namespace

WorkerShare ShardLoads::Add(absl::Time now, const ClusterState& map,
                            const LoadMeasurement& measured) {
  for (ShardId shard = 0; shard < measured.spent.size(); ++shard) {
    if (measured.spent[shard] > absl::ZeroDuration()) entries_.try_emplace(shard);
  }
  // The weight of earlier measurements halves with each kLoadPeriod.
  const double earlier = std::exp2(-absl::FDivDuration(measured.length, kLoadPeriod));
  double total = 0, rise = 0;
  for (auto& [shard, entry] : entries_) {
    const bool expected = now < entry.expected_until;
    if (!Leads(map, shard)) {
      if (!expected) entry.load = 0;
      continue;
    }
    const auto spent = shard < measured.spent.size() ? measured.spent[shard] : absl::ZeroDuration();
    const double load = kWholeWorker * std::min(1.0, absl::FDivDuration(spent, measured.length));
    total += load;
    if (expected && load < entry.load) continue;
    entry.load = earlier * entry.load + (1 - earlier) * load;
    rise += load - entry.load;
  }
  std::erase_if(entries_, [](const auto& entry) { return entry.second.load < 0.01; });
  rise_ = std::max(0, RoundedShare(rise));
  return RoundedShare(total);
}

void ShardLoads::Expect(absl::Time now, ShardId shard, WorkerShare load) {
  entries_[shard] = {static_cast<double>(load), now + kExpectedFor};
}

WorkerShare ShardLoads::Of(ShardId shard) const {
  const auto found = entries_.find(shard);
  return found == entries_.end() ? 0 : RoundedShare(found->second.load);
}

WorkerShare ShardLoads::TotalWithout(absl::Time now, const ClusterState& map,
                                     std::optional<ShardId> left_out) const {
  double total = 0;
  for (const auto& [shard, entry] : entries_) {
    if (shard == left_out) continue;
    if (Leads(map, shard) || now < entry.expected_until) total += entry.load;
  }
  return RoundedShare(total);
}

std::vector<ShardId> ShardLoads::shards() const {
  std::vector<ShardId> shards;
  for (const auto& [shard, entry] : entries_) shards.push_back(shard);
  return shards;
}

}  // namespace troupe
