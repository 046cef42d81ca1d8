#include "troupe/ops/backup/worker_hold.h"

#include <algorithm>

#include "troupe/ops/backup/cluster_export.h"
#include "troupe/ops/backup/shard_import.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

void WorkerHold::Begin(uint64_t cut, absl::Duration limit) {
  End();
  cut_ = cut;
  since_ = self_.Now();
  for (const auto& shard : local_shards_.all()) {
    if (shard == nullptr || shard->serving() == nullptr || shard->serving()->phase().closed)
      continue;
    shard->replica().HoldBack();
    shards_.emplace_back(shard->replica().shard(), shard->replica().position());
  }
  auto late = self_.host.timer().afterDelay(ToKj(std::min(limit, kHoldLimitMax)));
  limit_ = late.then([this] { End(); }).eagerlyEvaluate(nullptr);
}

std::optional<absl::Duration> WorkerHold::Release(uint64_t cut) {
  if (cut_ != cut) return std::nullopt;
  limit_ = nullptr;
  End();
  return self_.Now() - since_;
}

void WorkerHold::End() {
  cut_.reset();
  const absl::Time now = self_.Now();
  for (const auto& [id, batch] : std::exchange(shards_, {})) {
    LocalShard* const shard = local_shards_.Find(id);
    if (shard == nullptr || shard->replica().epoch() != batch.epoch) continue;
    const auto end = [&](ReplicaEffects& out) { shard->replica().EndHold(now, out); };
    // Do() would make each of thousands of resting shards tick.
    if (ReplicaEffects none; shard->replica().complete() == shard->replica().position()) {
      end(none);
    } else {
      shard->Do(end);
    }
  }
}

// A restore makes the rows for waking itself, and indexes are filled after it.
bool IsWorthCopying(const ActorId& entry) {
  return entry.type != kRowType ||
         (!WakeRowId::Decode(entry) && !IndexRowId::Decode(entry) && entry != RowOfLastBackup());
}

}  // namespace troupe
