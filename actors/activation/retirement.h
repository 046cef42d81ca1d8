// Retirement: decides when an activation ends in an orderly way (docs/protocol.md P6.10).
//
// The actor's next object loads the state that the shard has stored, so an activation may end only
// when all in-sync replicas have its changes. It therefore ends in these steps:
//   1. It gets a reason: the actor is idle, has asked for it, or its shard is about to move.
//   2. It finishes its work, and waits for the replicas.
//   3. It runs OnDeactivate(), if the actor has one. From here on, there is no way back.
//   4. It waits for the replicas again if OnDeactivate() has changed something.
//
// Does no I/O and reads no clock. Not thread-safe.
#pragma once

#include <cstdint>
#include <utility>

namespace troupe {

class Retirement {
 public:
  bool leaving() const { return reason_ != Reason::kNone; }
  bool for_move() const { return reason_ == Reason::kForMove; }
  bool asked() const { return reason_ == Reason::kAsked; }
  bool deactivated() const { return deactivated_; }  // Step 3 has begun. No other turn follows.

  // ---- Reasons to end, and reasons to stay after all
  void OnIdle() { reason_ = Reason::kIdle; }
  void OnMove() { reason_ = Reason::kForMove; }
  // The actor has called Deactivate(), or is erased. A move remains the reason if there is one,
  // because the shard waits for the activation only then.
  void OnAsked() {
    if (!for_move()) reason_ = Reason::kAsked;
  }
  void OnCallArrived() { Cancel(Reason::kIdle); }
  void CancelMove() { Cancel(Reason::kForMove); }

  // The state of an actor that runs no turn and has no savepoint.
  struct Actor {
    bool has_unfinished_work;  // For example a run that waits for its replay.
    bool has_next_turn;        // An entry of the mailbox could run now.
    bool end_is_quarantined;   // Another actor of its type has just crashed a node by ending.
    uint64_t batch;            // The batch that has its last change.
  };
  enum class Step : uint8_t {
    kWait,           // Ask again after the next turn or check of deadlines.
    kAwaitReplicas,  // Call OnSafe() when all in-sync replicas have `batch`.
    kDeactivate,     // Run OnDeactivate() and ask again, or end the activation if there is none.
    kEnd,
  };
  // Returns what the activation must do now. May be called only if leaving().
  Step Next(const Actor& actor) {
    if (!deactivated_ && actor.has_unfinished_work) {
      // If the actor has called Deactivate(), the activation ends when this work is done. Otherwise
      // the activation stays, and a move of the shard does not wait for this work.
      if (!asked()) reason_ = Reason::kNone;
      return Step::kWait;
    }
    // After Deactivate(), the calls in the mailbox wait for the next activation instead.
    if (!deactivated_ && !asked() && actor.has_next_turn) return Step::kWait;
    if (awaiting_safe_) return Step::kWait;
    // Many actors become idle together, so a destructor that crashes would end one node after
    // another.
    if (!for_move() && actor.end_is_quarantined) return Step::kWait;
    if (actor.batch != safe_batch_) {
      awaiting_safe_ = true;
      return Step::kAwaitReplicas;
    }
    return std::exchange(deactivated_, true) ? Step::kEnd : Step::kDeactivate;
  }
  void OnSafe(uint64_t batch) {
    awaiting_safe_ = false;
    safe_batch_ = batch;
  }

 private:
  enum class Reason : uint8_t { kNone, kIdle, kAsked, kForMove };

  void Cancel(Reason reason) {
    if (reason_ == reason && !deactivated_) reason_ = Reason::kNone;
  }

  uint64_t safe_batch_ = 1;  // All in-sync replicas are known to have this batch.
  Reason reason_ = Reason::kNone;
  bool deactivated_ = false;
  bool awaiting_safe_ = false;  // True between kAwaitReplicas and OnSafe().
};

}  // namespace troupe
