// LedEpoch: the progress of a primary in its epoch. Part of Primary, which changes these values.
// The other parts of Primary only read them.
#pragma once

#include <cstdint>

#include "absl/time/time.h"
#include "troupe/actors/replication/batch_log.h"
#include "troupe/actors/replication/replica_state.h"

namespace troupe {

struct LedEpoch {
  // First the primary asks the in-sync replicas for their versions of the actors. Then it brings
  // these replicas to the same state. Then it serves calls.
  enum class Phase : uint8_t { kCollecting, kReconciling, kServing };

  const Epoch epoch;
  // The time by which all read leases that this replica granted to earlier primaries have expired
  // (P4.3, P4.4).
  const absl::Time wait_until;
  const Version began_at = {};  // The last batch that this replica had when the epoch began.
  Phase phase = Phase::kCollecting;
  BatchLog log = {};
  // The last batch that all in-sync replicas have acknowledged. Replicas that this primary has
  // proposed as in-sync replicas (AlterIsr) count, too.
  uint64_t acked_by_all = 0;
  // The last committed batch: callers may get answers that depend on the changes up to this batch.
  // Rises together with acked_by_all, but only while at least min_isr replicas are in sync.
  uint64_t complete = 0;
  uint64_t held_after = UINT64_MAX;  // `complete` does not pass this batch (P6.23).

  bool collecting() const { return phase == Phase::kCollecting; }
  bool serving() const { return phase == Phase::kServing; }
};

// Returns an AlterIsr command that keeps the in-sync replicas as they are and only raises
// isr_version. Once this command is applied, every other command for the present isr_version fails.
inline AlterIsr Withdrawal(const ReplicaState& replica, Epoch epoch) {
  const ShardEntry& entry = replica.view.entry;
  return {replica.shard, replica.self, epoch, entry.isr_version, entry.isr};
}

}  // namespace troupe
