// Peer: what a primary knows about one other replica during one epoch. Part of Primary.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "troupe/actors/replication/learner_feed.h"
#include "troupe/actors/replication/learner_slots.h"
#include "troupe/actors/replication/reconciliation.h"
#include "troupe/actors/replication/replica_disk.h"

namespace troupe {

struct Peer {
  enum class Stage : uint8_t {
    kIdle,       // The replica gets only heartbeats.
    kReporting,  // The replica was asked to report its version of each actor.
    kReported,   // An in-sync replica that has sent its report and waits for the first batch.
    kSnapshot,   // A learner that gets a snapshot of the actors that it lacks.
    kStreaming,  // The replica gets every batch after `acked`.
  };
  Stage stage = Stage::kIdle;
  bool in_isr = false;   // The newest cluster map lists the replica as in sync.
  bool lost = false;     // The replica has said that it cannot apply the batches any more.
  bool forked = false;   // The replica has another history, so it must get no data (P3.34).
  bool no_room = false;  // The replica's last message says that its disk is full.
  uint64_t request = 0;  // Number of the newest ReportRequest sent to the replica.
  ReportRequest::Scope scope = ReportRequest::Scope::kAboveMark;  // Of that request.
  ReportAssembly report;
  // The last batch that the replica had when this epoch began. nullopt until the replica has
  // answered.
  std::optional<Version> position;
  std::optional<bool> began_empty;  // Whether its first report as a learner had no actor.
  std::optional<LearnerFeed> feed;  // Set in the stage kSnapshot.
  OwnedRead listing, reading;       // This primary's reads of its own disk for this learner.
  LearnerSlots::Slot slot;  // Permission to send this learner its snapshot (see LearnerSlots).
  uint64_t sent = 0;        // The last batch that was sent.
  uint64_t acked = 0;       // The last batch that the replica has acknowledged.
  // The last batch that the replica has in memory. May be above `acked`, because its disk may lag
  // behind (P3.19).
  uint64_t taken = 0;
  // The time of the last acknowledgement or report from the replica, or the time at which the
  // primary began to wait for one. The timeout for resending messages counts from here.
  absl::Time progress = absl::InfinitePast();
  // When this primary last sent the replica a message whose answer can grant a lease. While it
  // wants no leases, a batch counts, too.
  absl::Time asked = absl::InfinitePast();
  bool asked_short = false;                       // That message asked for a short lease (P4.7).
  uint64_t mark = 0;                              // The last mark that the replica was sent.
  absl::Time lease_until = absl::InfinitePast();  // Until when this primary relies on its lease.
  // When the oldest unanswered message was sent to the replica, by the clock
  // ReplicaState::RunTime() (P3.10). nullopt if the replica has answered everything.
  std::optional<absl::Duration> unanswered;
  // Since when the primary has been waiting for the replica to acknowledge batches, by the clock
  // ReplicaState::RunTime().
  std::optional<absl::Duration> owes;

  // Makes the primary's next Tick() ask the replica to report its version of each actor. This
  // request gets the number `number`.
  void BeginReport(uint64_t number, ReportRequest::Scope wanted) {
    scope = wanted;
    stage = Stage::kReporting;
    lost = false;
    request = number;
    report.Begin(request);
    feed.reset();
    listing = reading = nullptr;
    owes.reset();
    progress = absl::InfinitePast();
  }
  void Reset() {
    stage = Stage::kIdle;
    feed.reset();
    listing = reading = nullptr;
    slot = nullptr;
    lost = false;
    sent = acked = taken = 0;
    owes.reset();
  }
  // Returns the time at which the next heartbeat to the replica is due. The time is a multiple of
  // `interval`, so that all shards of a worker send their heartbeats together. It lies at least a
  // quarter of an interval after the last message, so steady traffic keeps postponing it.
  absl::Time NextHeartbeat(absl::Duration interval) const {
    if (asked == absl::InfinitePast()) return asked;
    const int64_t step = std::max<int64_t>(absl::ToInt64Nanoseconds(interval), 1);
    return absl::FromUnixNanos((absl::ToUnixNanos(asked) + step + step / 4) / step * step);
  }
  // Returns the last batch of this epoch that the replica has acknowledged, or 0 if the replica
  // does not get batches yet.
  uint64_t held() const { return stage == Stage::kStreaming ? acked : 0; }
  // Returns true if the replica has yet to acknowledge a batch or a chunk that was sent to it.
  bool awaited() const {
    return stage == Stage::kStreaming ? acked < sent : feed.has_value() && feed->waiting();
  }
};

}  // namespace troupe
