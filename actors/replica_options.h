// ReplicaOptions: the time limits and size limits of replication between the replicas of a shard.
//
// The defaults suit a network within one site. docs/protocol.md, P3 and P4, has the rules that use
// these limits.
#pragma once

#include <cstddef>

#include "absl/time/time.h"
#include "troupe/membership/failure_times.h"

namespace troupe {

class LearnerSlots;
class PeerHealth;
class RecordStore;
class WorkerMemory;

struct ReplicaOptions {
  // The length of a read lease (P4). All nodes must have the same value, or reads may be stale.
  absl::Duration lease = absl::Milliseconds(250);
  // A primary keeps renewing its read leases from the other replicas for this long after the last
  // read (P4.6). The first read after a longer pause must wait one round trip for new leases. With
  // InfiniteDuration, the primary renews its leases all the time.
  absl::Duration leases_after_read = absl::Minutes(1);
  FailureTimes times = {};  // A Node sets these from MembershipOptions::times.
  // If a replica has not acknowledged data after this time, the primary sends the data again.
  absl::Duration resend_after = absl::Milliseconds(500);
  // If the outcome of a command to the coordinator is unknown after this time, the primary sends
  // the command again.
  absl::Duration retry_after = absl::Milliseconds(150);
  // A primary sometimes asks the voters to confirm that it is still the primary. If no majority of
  // them has answered after this time, the primary asks again.
  absl::Duration confirm_limit = absl::Seconds(1);
  // A primary that is the only replica in sync asks the voters again and again whether it is still
  // the primary. After each confirmation, this primary may answer calls for this long (P3.13).
  absl::Duration sole_replica_limit = absl::Seconds(2);
  // A primary whose node is leaving the cluster waits up to this time for long-running methods
  // before it hands over (P3.14).
  absl::Duration move_limit = absl::Seconds(5);
  bool durable = false;            // Replicas are kept on disk (P3.19).
  RecordStore* records = nullptr;  // The record store of that disk. It must outlive the replicas.
  // A durable replica up to this size stays in memory. A larger one keeps in memory only the actors
  // that are in use or have just changed (P3.29).
  size_t resident_bytes = 64 << 10;
  // How often a shard forgets its idle channels, and lets other shards forget theirs (C6).
  absl::Duration floors_every = absl::Seconds(2);
  // If more batches or bytes than this wait for an acknowledgement by the replicas of a shard,
  // calls that would change the shard's actors have to wait.
  size_t unacknowledged_batches_max = 256;
  size_t unacknowledged_bytes_max = 64 << 20;
  // If a learner (a replica that is still catching up) is further behind than this, it starts again
  // from the beginning.
  size_t learner_lag_batches_max = 16384;
  // Two optional helpers, shared by all shards of a worker. They must outlive the shards.
  // `health` knows which nodes are busy or slow. `learner_slots` limits how many
  // learners (replicas that are catching up) are sent data at once.
  PeerHealth* health = nullptr;
  LearnerSlots* learner_slots = nullptr;
  // How full the memory of each node is (P3.26). Optional; must outlive the shards.
  const WorkerMemory* memory = nullptr;
};

}  // namespace troupe
