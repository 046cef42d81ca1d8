#include "troupe/actors/shard/newer_program.h"

#include "troupe/actors/activation/supervisor.h"
#include "troupe/membership/map/hosted_types.h"

namespace troupe {
namespace {

constexpr absl::Duration kSearchAgain = absl::Milliseconds(250);
// If a move is given up, the other actors of the shard get this long to work undisturbed.
constexpr absl::Duration kSearchAgainAfterMove = absl::Seconds(10);

}  // namespace

void NewerProgramSearch::Add(absl::Time now, uint64_t type) {
  if (until_.empty()) next_try_ = now;
  until_[type] = now + kAwaitsNewerFor;
}

ReplicaId NewerProgramSearch::Try(absl::Time now, const ClusterState& map, ShardId shard,
                                  ReplicaId self) {
  const bool leads = map.shards[shard].primary == self;
  std::erase_if(until_, [&](const auto& type) { return !leads || type.second < now; });
  next_try_ = until_.empty() ? absl::InfiniteFuture() : now + kSearchAgain;
  for (const auto& [type, until] : until_) {
    if (const ReplicaId newer = FindNewerReplica(map, shard, type); newer != 0) return newer;
  }
  return 0;
}

void NewerProgramSearch::OnMoveBegun(absl::Time now) { next_try_ = now + kSearchAgainAfterMove; }

}  // namespace troupe
