// RunMonitor: watches the work that an actor is in the middle of, and describes it for errors and
// for operators (docs/channels.md R6, R8).
//
// That work is a turn, a run that waits for its replay, or some $readOnly methods. The monitor logs
// a run that is paused, counts the memory of one that waits, tells callers that their deadline has
// passed, and searches for a deadlock if calls of other actors wait. It never ends a turn.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/cycle_finder.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/activation/pending_replay.h"
#include "troupe/actors/activation/read_turns.h"
#include "troupe/actors/calls/long_turn.h"

namespace troupe {

class RunMonitor {
 public:
  RunMonitor(ActorSelf& self, KeptState& kept, const ReadTurns& reads, const PendingReplay& replay)
      : self_(self), kept_(kept), reads_(reads), replay_(replay) {}
  KJ_DISALLOW_COPY(RunMonitor);

  // ---- The regular check

  // Tells the clients that wait for the run, and whose deadline has passed, that it is still
  // running. Returns the next deadline of such a client.
  absl::Time AnswerLateClients(absl::Time now);
  // Logs a new pause, counts a waiting run, and begins a search for a cycle if one is due.
  void Look(absl::Time now, const Mailbox& mailbox);
  // Returns when the work next needs a check: at its caller's deadline, at the type's turn_limit,
  // or for the next search.
  absl::Time NextLook(absl::Time now) const;
  // Returns the approximate start time of the oldest running turn, which is the time at which the
  // regular check first saw it. Returns InfiniteFuture if no turn runs, or none has been seen yet.
  absl::Time TurnSeen() const;

  // ---- Cycles

  // Returns the number by which chains name the running turn. That is 0 for $readOnly methods, and
  // nullopt if nothing runs.
  std::optional<uint64_t> LinkOfTurn();
  Payload AnswerWaiters(const Payload& request, Mailbox& mailbox);  // See CycleFinder::Answer().

  // ---- For operators

  // Describes the run that has begun and not ended, if there is one.
  std::optional<RunReport> Report(absl::Time now) const;
  std::string WhyPaused(absl::Time now) const;  // Empty unless a run is paused.
  bool paused() const { return paused_; }       // As of the last Look().
  void OnRetry() { paused_ = false; }           // If the run pauses again, that is logged again.

  // ---- For errors

  // Names the running turn with its actor, as in "a timer of its own of Shop/s". Returns an empty
  // string if no turn runs.
  std::string NameOfTurn() const;
  // Says what keeps the calls in the mailbox waiting, as in "its OnActivate", or "nothing".
  std::string Running() const;
  // Returns a clause that names the paused run or the transaction that holds the actor, if any.
  std::string WhoHolds() const;

 private:
  // These concern the run that waits for its replay if there is one, and otherwise the open turn.
  const Journal* JournalOfRun() const;
  InboundCall* CallOfRun() const;
  Id128 IdOfRun() const;
  std::string NameOfRun() const;

  void LogIfPaused(absl::Time now);

  ActorSelf& self_;
  KeptState& kept_;
  const ReadTurns& reads_;
  const PendingReplay& replay_;
  std::unique_ptr<CycleFinder> cycles_;  // Null unless a turn keeps calls of actors waiting.
  bool paused_ = false;
};

}  // namespace troupe
