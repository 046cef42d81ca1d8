// Decides what an activation does next (docs/protocol.md P6).
//
// Pure: does no I/O and reads no clock. Before a step that runs the actor's code, the activation
// also asks its worker, which may delay the step for lack of time or memory, or after a crash.
#pragma once

#include <cstddef>
#include <cstdint>

namespace troupe {

// How many $readOnly methods of one actor may run at the same time. Further $readOnly calls wait.
inline constexpr size_t kReadersMax = 1024;

// All that the decision depends on, beside the next entry of the mailbox.
struct ActorFacts {
  // ---- The shard
  bool held = false;  // See ShardPhase.
  bool moving = false;

  // ---- What runs and what waits
  bool has_turn = false;  // A turn that may change the actor is running.
  size_t reads = 0;       // How many $readOnly methods are running.
  bool mailbox_is_empty = true;
  bool parts_wait = false;    // Calls for the actor's parts wait.
  bool urgent_waits = false;  // One of them is urgent, such as the end of a transaction.
  bool replay_waits = false;  // A failover has interrupted a run.
  bool tentative = false;     // The actor has a savepoint.

  // ---- The object
  bool has_object = false;
  bool restart_is_due = false;  // A new object must be made even if no call comes.
  // Its OnActivate() would see changes that may still be undone. It might show them to the outside,
  // which no rollback reaches.
  bool new_object_is_unsafe = false;
  bool unfit = false;  // This program cannot read the actor's data.

  // ---- The end of the activation
  bool stopped = false;
  bool leaving = false;          // See Retirement.
  bool passes_calls_on = false;  // It has asked to end, and has no unfinished work.
  bool deactivated = false;
};

// The entry of the mailbox that may run next. While the actor has a savepoint, or its shard moves
// or is held, there may be none although the mailbox is not empty.
enum class NextEntryKind : uint8_t { kNone, kRead, kChange };

enum class NextStep : uint8_t {
  // Nothing can run until something happens.
  kIdle,
  kAwaitTurn,
  kAwaitSavepoint,
  kAwaitMove,
  kAwaitRelease,
  kAwaitNextActivation,
  // Work is left, and will run when the reads have ended.
  kAwaitReadsOfOldObject,
  kAwaitReads,

  kRunUrgent,
  kRefuseWithoutObject,
  kMakeObject,
  kEndRestart,  // The new object is ready, and nothing waits for it.
  kReplay,
  kRunEntry,
};

inline bool HasWork(NextStep step) { return step >= NextStep::kAwaitReadsOfOldObject; }

NextStep NextStepOf(const ActorFacts& actor, NextEntryKind entry);

// Returns true if nothing but reads is ahead of a new call. This is a short cut for the usual case:
// if MayRunAtOnce(), then NextStepOf() would say kRunEntry.
inline bool IsFree(const ActorFacts& actor) {
  return !actor.has_turn && actor.mailbox_is_empty && !actor.parts_wait && !actor.replay_waits &&
         !actor.tentative && actor.has_object && !actor.restart_is_due && !actor.unfit &&
         !actor.stopped && !actor.leaving;
}
inline bool MayRunBesideReads(size_t reads, NextEntryKind entry) {
  return entry == NextEntryKind::kRead ? reads < kReadersMax : reads == 0;
}
inline bool MayRunAtOnce(const ActorFacts& actor, NextEntryKind call) {
  return !actor.moving && IsFree(actor) && MayRunBesideReads(actor.reads, call);
}

}  // namespace troupe
