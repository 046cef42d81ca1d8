#include "troupe/queries/shard/write_gaps.h"

#include <algorithm>

#include "troupe/membership/map/restoration.h"

namespace troupe {
namespace {

// Each note is a write of every shard, even in an idle cluster.
constexpr absl::Duration kWritableNotedEveryMin = absl::Seconds(2);

}  // namespace

void WriteGaps::Tick(absl::Time now, const ClusterState& map, const LocalShards& shards) {
  if (now < next_look_ || map.FindType(type_) == nullptr) return;
  next_look_ = now + std::min(tolerated() / 2, absl::Seconds(1));
  const size_t role = map.RoleOfType(type_);
  const ShardId first = map.FirstShardOf(role);
  for (ShardId id = first; id < first + map.roles[role].shards; ++id) {
    ServingShard* const shard = shards.FindServing(id);
    if (shard != nullptr && shard->MayChange()) {
      LastEnd(*shard);
    } else if (const auto seen = seen_.find(id); seen != seen_.end()) {
      // The hold after a restore stops the clocks of all actors instead (Restoration::LastUse()).
      seen->second.is_sure = shards.Find(id) != nullptr && Restoration::Of(map).held();
    }
  }
}

// The shard's mark has two times in milliseconds: when it was written, and the end of the last gap.
absl::Time WriteGaps::LastEnd(ServingShard& shard) {
  ShardChannels& channels = shard.channels();
  const absl::Time now = shard.worker.WallNow();
  const LetterNumber mark = channels.ReadMark(type_);
  const absl::Time noted = absl::FromUnixMillis(static_cast<int64_t>(mark.epoch));
  const absl::Time noted_end = absl::FromUnixMillis(static_cast<int64_t>(mark.seq));
  Seen& seen = seen_[shard.id()];
  if (seen.epoch != channels.epoch())
    seen = {.epoch = channels.epoch(), .writable = mark.epoch == 0 ? now : noted};
  const bool ends_gap = !seen.is_sure && now - seen.writable > tolerated();
  seen.writable = now;
  seen.is_sure = true;
  const absl::Time end =
      ends_gap ? now : std::min(noted_end, now);  // The clock may have gone back.
  if (end != noted_end ||
      absl::AbsDuration(now - noted) >= std::max(tolerated() / 2, kWritableNotedEveryMin)) {
    channels.WriteMark(type_, {static_cast<uint64_t>(absl::ToUnixMillis(now)),
                               static_cast<uint64_t>(absl::ToUnixMillis(end))});
  }
  return end;
}

}  // namespace troupe
