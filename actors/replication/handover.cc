#include "troupe/actors/replication/handover.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// Time limits for moving a shard to another primary. In step 1, the present primary still accepts
// calls, and waits for a moment in which no actor of the shard runs a method. It waits up to
// kMoveWait, or usually up to kMoveWaitOfDrain if its node is leaving the cluster. In step 2, it
// refuses new calls until all in-sync replicas have all changes. A move that only balances the load
// is given up if methods still run after kMoveClosed in step 2.
constexpr absl::Duration kMoveWait = absl::Milliseconds(500);
constexpr absl::Duration kMoveWaitOfDrain = absl::Milliseconds(50);
constexpr absl::Duration kMoveClosed = absl::Milliseconds(100);
constexpr Backoff kDrainClosed{absl::Milliseconds(300), absl::Seconds(1)};
// A node that leaves the cluster blocks new calls to a shard while it waits for running methods,
// and blocks longer with each attempt. This is the range of that time if the methods are merely
// slow. If one method seems never to end, the shorter range kDrainClosed applies.
constexpr Backoff kDrainClosedOfSlow{kDrainClosed.min, absl::Milliseconds(1500)};
// If no method runs any more, the shard stays closed for up to this time, so that busy replicas can
// confirm the last changes.
constexpr absl::Duration kMoveFlush = absl::Seconds(1);
constexpr absl::Duration kMoveFlushMin = absl::Milliseconds(200);  // After the limit for methods.
// If a method has already run for this long, a node that is leaving the cluster first waits for the
// method (up to move_limit), and only then closes the shard for new calls.
constexpr absl::Duration kDelaysMove = absl::Milliseconds(100);
// The pause after a move for balance was given up.
constexpr Backoff kMovePause{absl::Seconds(5), absl::Minutes(10)};
// Until a move is proposed, NextDeadline() is this long after the move began.
constexpr absl::Duration kMoveLook = absl::Milliseconds(20);

}  // namespace

absl::Status Handover::Begin(absl::Time now, ReplicaId to) {
  if (!led_.serving() || under_way()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "shard ", replica_.shard, under_way() ? " is moving already" : " is not served"));
  }
  if (to == replica_.self || !Contains(entry().isr, to) || !replica_.view.IsUp(to)) {
    return absl::FailedPreconditionError(absl::StrCat("shard ", replica_.shard, ": replica ", to,
                                                      " is not another in-sync replica"));
  }
  if (now < (replica_.view.IsUp(replica_.self) ? next_move_ : next_drain_)) {
    return absl::FailedPreconditionError(
        absl::StrCat("shard ", replica_.shard,
                     " could not move, because its actors always had unfinished turns; the move is "
                     "tried again later"));
  }
  move_ = Move{Move::Stage::kWaiting, CommandFor(to), now, now};
  return absl::OkStatus();
}

MovePrimary Handover::CommandFor(ReplicaId to) const {
  return {replica_.shard, led_.epoch, entry().isr_version, replica_.self, to};
}

void Handover::Proceed(absl::Time now, ReplicaEffects& out) {
  if (!under_way()) return;
  if (proposed()) {
    if (now >= move_->sent + replica_.options.retry_after) SendProposal(now, out);
    // The outcome of the proposed move is still unknown, perhaps because the proposal was lost. To
    // force a decision, also propose a change that only raises isr_version. This invalidates the
    // move if it has not happened yet, because the move names the old isr_version. This replica
    // admits no calls until the cluster map shows which of the two has won.
    if (now >= move_->since + replica_.options.times.answer && now == move_->sent) {
      out.propose.push_back(Withdrawal(replica_, led_.epoch));
    }
    return;
  }
  const ReplicaId to = move_->command.to;
  // True if the move only evens out the load, false if this node is draining.
  const bool leisurely = replica_.view.IsUp(replica_.self);
  const bool possible = Contains(entry().isr, to) && replica_.view.IsUp(to);
  if (!possible) return GiveUp(out);
  if (move_->stage == Move::Stage::kWaiting) {
    const absl::Duration wait = leisurely ? kMoveWait : kMoveWaitOfDrain;
    if (source_.Busy() && now < move_->since + wait) return;
    // If this node is leaving the cluster, wait for long-running methods before the shard is
    // closed. Only methods that began before this move count, because a busy shard may never be
    // without a long-running method.
    move_->endless_turn =
        !leisurely && source_.HasTurnSince(std::min(move_->since, now - kDelaysMove));
    if (move_->endless_turn && now < move_->since + replica_.options.move_limit) return;
    if (move_->endless_turn) {
      drain_closed_ = std::min(drain_closed_, kDrainClosed.max);
    } else if (!leisurely) {
      // The methods that run now will probably take about as long as those that have just ended.
      drain_closed_ = std::clamp(2 * (now - move_->since), drain_closed_, kDrainClosedOfSlow.max);
    }
    move_->stage = Move::Stage::kDraining;
    move_->since = now;
    out.serving.push_back(ServingChange::kStopAdmit);
  }
  const absl::Duration limit = leisurely ? kMoveClosed : drain_closed_;
  if (now < move_->since + limit) return;
  if (now < move_->since + std::max(kMoveFlush, limit + kMoveFlushMin) && !source_.Busy()) return;
  if (leisurely) {
    next_move_ = now + move_pause_;
    move_pause_ = kMovePause.Next(move_pause_);
  } else {
    // The move has timed out, and the shard opens for calls again. Before the next attempt, leave
    // it open for as long as it was closed.
    next_drain_ = now + drain_closed_;
    drain_closed_ = (move_->endless_turn ? kDrainClosed : kDrainClosedOfSlow).Next(drain_closed_);
  }
  GiveUp(out);
}

// Ends a move that has not been proposed yet. This replica stays the primary.
void Handover::GiveUp(ReplicaEffects& out) {
  // A proposed move may have happened already, so only a cluster map can end it (P3.14).
  TROUPE_INVARIANT(!proposed(), replica_.shard);
  const bool closed = draining();
  move_.reset();
  if (closed) out.serving.push_back(ServingChange::kAdmit);
}

void Handover::Propose(absl::Time now, ReplicaEffects& out) {
  // A move is proposed only when the shard is closed and all its batches are safe (P3.14).
  TROUPE_INVARIANT(draining() && led_.complete == led_.log.newest(), led_.complete,
                   led_.log.newest());
  move_->command.isr_version = entry().isr_version;
  move_->since = now;
  SendProposal(now, out);
}

void Handover::Resign(absl::Time now, ReplicaId to, ReplicaEffects& out) {
  // A primary proposes nothing else while the outcome of a move is unknown (P3.14).
  TROUPE_INVARIANT(!proposed(), replica_.shard);
  const bool open = led_.serving() && !draining();
  move_ = Move{Move::Stage::kProposed, CommandFor(to), now, now};
  if (open) out.serving.push_back(ServingChange::kStopAdmit);
  SendProposal(now, out);
}

void Handover::SendProposal(absl::Time now, ReplicaEffects& out) {
  move_->stage = Move::Stage::kProposed;
  move_->sent = now;
  out.propose.push_back(move_->command);
}

void Handover::OnMap(ReplicaEffects& out) {
  if (!proposed() || entry().isr_version == move_->command.isr_version) return;
  // The move can no longer happen, because it was proposed for an older isr_version (P3.14).
  move_.reset();
  if (led_.serving()) out.serving.push_back(ServingChange::kAdmit);
}

absl::Time Handover::NextDeadline() const {
  if (!under_way()) return absl::InfiniteFuture();
  return move_->sent + (proposed() ? replica_.options.retry_after : kMoveLook);
}

absl::Status Handover::Admit(CallKind kind) const {
  const bool closed = proposed() || (draining() && kind != CallKind::kAwaited);
  if (!closed) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("shard ", replica_.shard, " is moving to replica ", move_->command.to));
}

}  // namespace troupe
