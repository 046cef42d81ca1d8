// Handover: moves the role of primary from this replica of a shard to another replica
// (docs/protocol.md P3.14). Part of Primary.
//
// Does no I/O and reads no clock. A move first waits a short time for a moment in which no actor of
// the shard runs a method. Meanwhile, new calls still run. Then the move closes the shard for new
// calls. When all in-sync replicas have all changes, Primary calls Propose(). If this takes too
// long, the move is given up, and the next move may begin only after a pause.
#pragma once

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "troupe/actors/replication/actor_source.h"
#include "troupe/actors/replication/led_epoch.h"
#include "troupe/actors/replication/replica_state.h"

namespace troupe {

// kAwaited: a running method of an actor in this shard waits for this call. Such a call is admitted
// even if a move has closed the shard for other calls.
enum class CallKind : uint8_t { kMutating, kReadOnly, kAwaited };

class Handover {
 public:
  Handover(const ReplicaState& replica, const LedEpoch& led, const ActorSource& source)
      : replica_(replica), led_(led), source_(source) {}

  // Begins a move to the replica `to`, which Proceed() then continues. Returns FailedPrecondition
  // if no move to that replica may begin now.
  absl::Status Begin(absl::Time now, ReplicaId to);
  // Does what is due: closes the shard, gives the move up, or retries the proposal.
  void Proceed(absl::Time now, ReplicaEffects& out);
  // Proposes the move to the coordinator. Must only be called while draining() is true.
  void Propose(absl::Time now, ReplicaEffects& out);
  // Proposes at once that the replica `to` becomes primary, without waiting for running methods. If
  // `to` is 0, the coordinator chooses the replica. Replaces a move that is not proposed yet.
  void Resign(absl::Time now, ReplicaId to, ReplicaEffects& out);
  // Called when replica.view has changed to a newer map.
  void OnMap(ReplicaEffects& out);
  absl::Time NextDeadline() const;

  // Returns Unavailable if the shard refuses calls of this kind because it is moving to another
  // primary. Otherwise returns OK.
  absl::Status Admit(CallKind kind) const;
  bool under_way() const { return move_.has_value(); }
  // Returns true if the shard is closed for new calls, but the move is not proposed yet.
  bool draining() const { return under_way() && move_->stage == Move::Stage::kDraining; }
  // Returns true if the move was proposed. It may already have happened.
  bool proposed() const { return under_way() && move_->stage == Move::Stage::kProposed; }

 private:
  struct Move {
    enum class Stage : uint8_t {
      kWaiting,   // Waits for a moment in which no method runs. Admits all calls.
      kDraining,  // Admits only calls for which running methods wait.
      kProposed,
    } stage = Stage::kWaiting;
    MovePrimary command;
    absl::Time since;           // When the present stage began.
    absl::Time sent;            // When the command was last proposed, or else when the move began.
    bool endless_turn = false;  // A method that ran before the move began has not ended in time.
  };

  const ShardEntry& entry() const { return replica_.view.entry; }
  MovePrimary CommandFor(ReplicaId to) const;
  void SendProposal(absl::Time now, ReplicaEffects& out);
  void GiveUp(ReplicaEffects& out);

  const ReplicaState& replica_;
  const LedEpoch& led_;
  const ActorSource& source_;
  std::optional<Move> move_;
  // When the next move may begin, after a move was given up. next_move_ is for moves that even out
  // the load, next_drain_ for moves away from a node that is leaving the cluster.
  absl::Time next_move_ = absl::InfinitePast();
  absl::Duration move_pause_ = absl::Seconds(5);
  absl::Time next_drain_ = absl::InfinitePast();
  // For how long the next move away from a node that is leaving the cluster may keep the shard
  // closed for new calls.
  absl::Duration drain_closed_ = absl::Milliseconds(300);
};

}  // namespace troupe
