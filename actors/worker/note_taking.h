// NoteTaking: decides whether the replicas of a worker note their changes for an archiver, and how
// far the notes reach back (modules/archive/README.md A1, A2).
//
// Does no I/O and reads no clock. Used on one event loop only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/shard/local_shard.h"

namespace troupe {

class NoteTaking {
 public:
  // An archiver that is back within this time scans nothing.
  static constexpr absl::Duration kReach = absl::Minutes(10);

  // `shards` outlives this object. Its entries may be null.
  explicit NoteTaking(const std::vector<std::unique_ptr<LocalShard>>& shards) : shards_(shards) {}

  void OnArchiver(absl::Time now);  // An archiver has asked this worker.
  // For FrameHead::notes_seconds. A node does not pass on what it has heard from another, or the
  // notes would never end.
  uint16_t SecondsToAnnounce(absl::Time now) const {
    return now < asked_until_ ? static_cast<uint16_t>(absl::ToInt64Seconds(asked_until_ - now)) : 0;
  }
  void OnAnnounced(absl::Time now, uint16_t seconds) {
    if (seconds != 0) TakeUntil(now + std::min(absl::Seconds(seconds), kReach));
  }
  // Call it about once a second. The notes stay within a share of `memory_bytes`, unless that is 0.
  void Tick(absl::Time now, uint64_t memory_bytes);

  bool is_on() const { return is_on_; }

 private:
  void TakeUntil(absl::Time until);
  void Switch();

  const std::vector<std::unique_ptr<LocalShard>>& shards_;
  absl::Time asked_until_ = absl::InfinitePast();
  absl::Time until_ = absl::InfinitePast();
  bool is_on_ = false;
};

}  // namespace troupe
