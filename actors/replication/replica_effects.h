// ReplicaEffects: the work that a ShardReplica leaves to its caller.
#pragma once

#include <optional>
#include <vector>

#include "troupe/actors/replication/disk_write.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

enum class ServingChange : uint8_t {
  kStart,      // Serve calls: load each actor from store() when it is needed.
  kStop,       // Drop all loaded actors and their unsaved changes. Send queued calls elsewhere.
  kStopAdmit,  // A move begins: finish running methods and queue new calls.
  kAdmit,      // The move was given up: admit calls again.
};

// The caller must handle `serving` last, because that may call the replica again.
struct ReplicaEffects {
  struct Outgoing {
    ReplicaId to;
    ReplicaMessage message;
    // Send it only when the log has all entries so far, including those in `write` (OwedAnswers).
    bool after_flush = false;
  };
  RecycledVector<Outgoing> send;
  // Write these in order. Call OnWritten() when one is done.
  RecycledVector<DiskWrite> write;
  std::vector<DiskRead> read;  // Call OnRead() with the result of each.
  std::vector<ServingChange> serving;
  // Send these to the coordinator. The replica retries them until their outcome is known.
  std::vector<Command> propose;
  // Ask a majority of the voters for the newest cluster map, which shows whether this replica is
  // still the primary (P4.2). Then call OnReadConfirmed() with this number. Later requests have
  // higher numbers, and a confirmation also counts for all earlier requests of the shard. The
  // caller may combine the requests of many shards.
  std::optional<uint64_t> confirm_read;
  // Log that the disks of these replicas have lost acknowledged batches (P3.27). This replica
  // itself is listed only if it found out too late, when it already served without the batches.
  std::vector<ReplicaId> set_back;

  bool empty() const {
    return send.empty() && write.empty() && read.empty() && serving.empty() && propose.empty() &&
           !confirm_read.has_value() && set_back.empty();
  }
};

}  // namespace troupe
