// ReplicaOptions: the time limits and size limits of replication between the copies of a shard.
//
// The defaults suit a network within one site. docs/protocol.md, P3 and P4, has the rules that use
// these limits.
#pragma once

#include <cstddef>

#include "absl/time/time.h"

namespace troupe {

class LearnerSlots;
class ResponseTimes;
struct ReplicaMutations;

struct ReplicaOptions {
  absl::Duration lease = absl::Milliseconds(250);  // Length of a read lease (P4).
  // After a read, a primary keeps asking the other copies for read leases for this long (P4.6). A
  // read that arrives later finds no leases, and waits for one round trip to these copies. With
  // InfiniteDuration, a primary always asks for leases.
  absl::Duration leases_after_read = absl::Minutes(1);
  absl::Duration silence_min = absl::Milliseconds(300);
  // If a copy has not acknowledged data after this time, the primary sends the data again.
  absl::Duration resend_after = absl::Milliseconds(500);
  // If the outcome of a command to the coordinator is unknown after this time, the primary sends
  // the command again.
  absl::Duration repeat_after = absl::Milliseconds(150);
  // A primary sometimes asks the voters to confirm that it is still the primary. If no majority of
  // them has answered after this time, the primary asks again.
  absl::Duration confirm_limit = absl::Seconds(1);
  // A primary that is the only copy in sync asks the voters again and again whether it is still the
  // primary. After each confirmation, this primary may answer calls for this long (P3.13).
  absl::Duration sole_copy_limit = absl::Seconds(2);
  // A primary that has had too few copies in sync for this long gives up its role, if another copy
  // can become the primary (P3.10).
  absl::Duration resign_after = absl::Seconds(1);
  // When a primary has proposed to hand over its role to another copy, and the outcome is still
  // unknown after this time, the primary withdraws the proposal (P3.14). If the node of the primary
  // is leaving the cluster, the handover also waits up to this time for an actor's method that runs
  // for long.
  absl::Duration move_limit = absl::Seconds(5);
  bool durable = false;  // Copies are kept on disk (P3.19).
  // If the disk of a copy takes longer than this for a write, the shard continues without that
  // copy.
  absl::Duration disk_limit = absl::Seconds(1.5);
  // If the wall clock jumps, reminders follow the jump only after the clock has kept the new time
  // for this long.
  absl::Duration wall_patience = absl::Seconds(30);
  // If more batches or bytes than this wait for an acknowledgement by the copies of a shard, calls
  // that would change the shard's actors have to wait.
  size_t unacknowledged_batches_max = 256;
  size_t unacknowledged_bytes_max = 64 << 20;
  // If a learner (a copy that is still catching up) is further behind than this, it starts again
  // from the beginning.
  size_t learner_lag_batches_max = 16384;
  // The shards of a worker share these two objects, which outlive the shards. Without
  // `response_times`, the limits above are not adapted to the speed of each copy. Without
  // `learner_slots`, primaries send data to any number of learners at once.
  ResponseTimes* response_times = nullptr;
  LearnerSlots* learner_slots = nullptr;
  const ReplicaMutations* mutations = nullptr;  // Null except in tests.
};

}  // namespace troupe
