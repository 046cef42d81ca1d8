// ReplicaMessage: the messages between the replicas of a shard (docs/protocol.md P3 and P4).
// Batches are no messages: they and their acknowledgements are parts of a frame (replica_frame.h).
//
// A replica that knows a higher epoch than that of a message answers with a Reject. Otherwise it
// rejects all lower epochs from now on.
//
// A message is sent as the fields of its head, the index of its body in ReplicaBody, and the fields
// of the body. Numbers are little-endian, lists and bytes follow their count, and zeros fill the
// last word.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/actor_update.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// The approximate size limit for one message between replicas. An actor that is larger gets a
// message of its own.
inline constexpr size_t kChunkBytes = 256 << 10;

// ---- Messages from the primary.

struct Heartbeat {};  // Asks for an Ack, which may grant a read lease.

// Asks for a Report. With kAboveMark, a new primary asks an in-sync replica. With the other scopes,
// the replica becomes a learner, which gets no batches before its snapshot. The primary retries the
// request until it has the whole report.
struct ReportRequest {
  enum class Scope : uint8_t { kAboveMark, kAll, kLearnerAboveMark } scope = Scope::kAboveMark;
  uint64_t request = 0;  // A request with a higher number replaces earlier requests.
};

// One chunk of the data that a primary sends to a learner (a replica that is catching up): the
// actors that the learner lacks or has in an older version (P3.8).
struct Snapshot {
  uint64_t request = 0;  // Number of the ReportRequest that began this snapshot.
  uint64_t seq = 0;      // The snapshot shows the state after this batch of the message's epoch.
  uint32_t chunk = 0;
  bool last = false;
  Updates updates;
  Version mark = {};  // The primary's mark, which may be of an earlier epoch.
};

// ---- Messages to the primary.

// kNone: the replica lacks its first batch or its snapshot. kLost: it could not apply a batch, or
// is damaged.
enum class SyncState : uint8_t { kNone, kSynced, kLost };

// Answers a heartbeat, a chunk of a snapshot, or a batch that the answer to its frame does not
// acknowledge.
struct Ack {
  // kSynced means that this replica has all batches of the epoch up to `seq`.
  SyncState sync = SyncState::kNone;
  uint64_t seq = 0;
  // The replica has the batches up to this one in memory, though perhaps not on disk. The primary
  // must not send them again.
  uint64_t taken = 0;
  // Number of the last ReportRequest that the replica got, and of the snapshot chunk that it needs
  // next.
  uint64_t request = 0;
  uint32_t next_chunk = 0;
  // ReplicaMessage::stamp of the message that this Ack answers. INT64_MAX if it answers none.
  int64_t echo = 0;
  uint64_t map_version = 0;  // Version of the map that the sender of this Ack has.
  // This replica's disk is full. The replica acknowledges further batches once there is room.
  bool no_room = false;
  // How long this replica's oldest unfinished disk write has taken so far.
  int64_t disk_owes_ms = 0;
  bool no_lease = false;     // This Ack grants no read lease (P4.6).
  bool short_lease = false;  // The lease that this Ack grants is short (P4.7).
  Version position = {};     // The last batch that the replica has, of whichever epoch (P3.27).
};

// The replica knows of the higher epoch `promised`, so the primary must stop.
struct Reject {
  Epoch promised = 0;
};

// One chunk of a replica's list of its actors and their versions.
struct Report {
  uint64_t request = 0;
  uint32_t chunk = 0;
  bool last = false;
  // Unless the request said kAll, only actors that have changed after this version are listed.
  Version mark;
  Version position;
  struct Entry {
    ActorId actor;
    Version version;
  };
  std::vector<Entry> entries;  // Includes tombstones.
};

// ---- Between a damaged replica that was elected, and the others (mender.h). A program that knows
// only format level 1 is never asked.

struct MendRequest {
  IdRange keys;
};

// Answers a MendRequest with all that the replica has of the first of these keys.
struct MendPage {
  IdRange keys;
  Version position;
  Version mark;
  Updates images;      // With the tombstones above the mark.
  std::string damage;  // A ReplicaDamage, with the loose updates of `keys`.
};

using ReplicaBody =
    std::variant<Heartbeat, ReportRequest, Snapshot, Ack, Reject, Report, MendRequest, MendPage>;

struct ReplicaMessage {
  ShardId shard = 0;
  uint64_t lineage = 0;
  Epoch epoch = 0;        // Epoch of the primary that sends or receives the message.
  ReplicaId primary = 0;  // Boot number of the primary, also in messages to the primary.
  ReplicaId target = 0;   // Boot number of the receiver. Any other replica drops the message.
  int64_t stamp = 0;      // When the primary sent the message, by its clock in nanoseconds.
  // In messages from the primary: every in-sync replica has all batches of the epoch up to this
  // one.
  uint64_t mark = 0;
  ReplicaBody body;
  bool no_lease = false;     // In messages from the primary: it needs no read lease (P4.6).
  bool short_lease = false;  // In messages from the primary: it asks for a short lease (P4.7).

  bool is_from_primary() const {
    return body.index() < ReplicaBody(Ack()).index() || std::holds_alternative<MendRequest>(body);
  }
  ReplicaMessage Reply(ReplicaBody with) const {
    return {shard, lineage, epoch, primary, primary, 0, 0, std::move(with)};
  }

  void AppendTo(std::string& out) const;
  // Removes one message from `in`, whose updates it borrows. Throws FAILED if it is malformed, or
  // over a limit.
  static ReplicaMessage Take(std::string_view& in);
};

}  // namespace troupe
