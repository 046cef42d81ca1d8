#include "troupe/actors/worker/note_taking.h"

namespace troupe {
namespace {

// The notes keep this share when memory is low: no scan can end without them, so a nearly full
// cluster would be scanned for ever.
constexpr uint64_t kMemoryPerNoteByte = 32;
constexpr uint64_t kNoteBytesWithoutLimit = 256 << 20;

}  // namespace

void NoteTaking::OnArchiver(absl::Time now) {
  asked_until_ = now + kReach;
  TakeUntil(asked_until_);
}

void NoteTaking::TakeUntil(absl::Time until) {
  until_ = std::max(until_, until);
  if (!is_on_) Switch();
}

void NoteTaking::Switch() {
  is_on_ = !is_on_;
  for (const auto& shard : shards_) {
    if (shard != nullptr) shard->replica().SetTakesNotes(is_on_);
  }
}

// All replicas keep their notes equally long, so a busy one gets the room that it needs.
void NoteTaking::Tick(absl::Time now, uint64_t memory_bytes) {
  if (is_on_ && now >= until_) Switch();
  if (!is_on_) return;
  const uint64_t bytes_max =
      memory_bytes == 0 ? kNoteBytesWithoutLimit : memory_bytes / kMemoryPerNoteByte;
  for (absl::Duration age = kReach;; age = absl::Trunc(age * 7 / 8, absl::Seconds(1))) {
    uint64_t bytes = 0;
    for (const auto& shard : shards_) {
      if (shard != nullptr) bytes += shard->replica().TrimNotes(now, age);
    }
    if (bytes <= bytes_max || age == absl::ZeroDuration()) return;
  }
}

}  // namespace troupe
