// Activation: an actor that is active on this node. It takes the actor's calls, decides what runs
// next, and runs the turns that may change the actor (docs/protocol.md P6).
//
// A turn is one execution of a method, a timer or another handler of the actor. Turns that may
// change the actor run one at a time. $readOnly methods may run beside each other, but never beside
// such a turn. A turn that has begun goes on even if the link to its caller is lost. The state is
// encoded at the end of each turn, so a turn that fails undoes only its own changes.
//
// Every call takes this path, whether it comes from a client, in a letter, or from within the
// shard:
//   Deliver()        asks ActorRefusals, and then runs the call at once or puts it into the Mailbox
//   RunReady()       does what NextStepOf() says, such as creating the ActorObject
//   ReadTurns        runs a $readOnly method
//   StartMutating()  runs any other method as a Turn; CallOrigins sends the calls that it makes
//   CloseTurn()      saves the changes of the turn in KeptState, or undoes them (turn_end.h)
//   CallAnswers      gives the answer to ShardCommits, which sends it when these changes are safe
//
// Other classes deal with all that lies off this path:
//   PendingReplay    holds a run that a failover has interrupted, until it is replayed
//   RunMonitor       names the running work, and notices paused runs and deadlocks
//   Failures         decides whether a failed turn pauses, stops or suspends the actor
//   Retirement       decides when the activation ends
//   ActorParts       holds all that modules add to the actor
// The decisions for a node that is short of memory are in turn_memory.h.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/activation_shard.h"
#include "troupe/actors/activation/actor_object.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/actor_timers.h"
#include "troupe/actors/activation/call_answers.h"
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/activation/failures.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/activation/next_step.h"
#include "troupe/actors/activation/pending_replay.h"
#include "troupe/actors/activation/read_turns.h"
#include "troupe/actors/activation/refusals.h"
#include "troupe/actors/activation/retirement.h"
#include "troupe/actors/activation/run_monitor.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/activation/turn_context.h"
#include "troupe/actors/activation/turn_end.h"
#include "troupe/actors/activation/turn_memory.h"
#include "troupe/actors/calls/long_turn.h"
#include "troupe/runtime/destroy_later.h"

namespace troupe {

// How long OnDeactivate() may take. After this time OnDeactivate() is cancelled, so that it does
// not delay a move of the shard any longer.
inline constexpr absl::Duration kDeactivateLimit = absl::Seconds(4);

class Activation final : private ActorTurns,
                         private ActorTimers::Owner,
                         private ActorParts::Owner,
                         private TurnSlice::Waiter,
                         private kj::TaskSet::ErrorHandler {
 public:
  Activation(ActivationShard& shard, ActorId id, const ActorType& type);
  ~Activation() noexcept(false);
  KJ_DISALLOW_COPY(Activation);

  // Loads the actor's data that the shard has stored. `stored` is null if the shard has no data of
  // the actor. Must be called before any call is delivered. With `why_lost`, the actor refuses
  // calls.
  void Load(const StoredActor* stored, const std::string& why_lost = "");
  // Called when the store has the rows that did not fit into memory at first, or the operator has
  // accepted what is lost. The actor then runs.
  void OnLoadedAfterAll();

  const ActorId& id() const { return self_.id; }
  const ActorType& type() const { return self_.type; }
  CallTimes& times() const { return self_.times; }
  bool stateless() const { return kept_.state.empty(); }  // No state has been saved yet.
  bool running() const { return turn_ != nullptr || kept_.reads > 0; }
  bool idle() const;  // Nothing runs, and nothing waits to run.

  // ---- Work for the actor

  void Deliver(absl::Time now, kj::Own<InboundCall> call);  // Runs, queues or refuses the call.
  // Returns true if Deliver() would run or refuse a read at once, instead of queueing it.
  bool WouldReadAtOnce(absl::Time now) const;
  // Answers a call that asks for the actor's state. The answer is the state that was saved last,
  // without tentative changes.
  void DeliverAskState(kj::Own<InboundCall> call);
  void Wake();                      // Called when the wake time of the actor may have come.
  void Nudge() { RunReadySoon(); }  // See ModuleShard::Nudge().
  void OnQuarantine();  // Called when the actor's bugs in the cluster map have changed (P8.4).

  // Each call carries a chain of the turns that wait for its answer. Returns true if the turn of
  // this actor that `link` names is still running.
  bool Waits(const ChainLink& link) { return monitor_.LinkOfTurn() == link.turn; }
  // Tells the CycleFinder of any actor which calls wait here.
  Payload AnswerWaiters(const Payload& request) {
    return monitor_.AnswerWaiters(request, mailbox_);
  }

  // ---- Deadlines

  // The regular check, which the shard calls. Answers calls whose deadline has passed, and ends
  // turns that last too long. Returns the latest time for the next check. That is InfiniteFuture if
  // the actor is idle, and idle_since() then says when it became idle.
  absl::Time Look(absl::Time now);
  absl::Time idle_since() const { return self_.active_at; }
  // The shard has a list of the activations on which it calls Look(). It keeps this activation's
  // position and state in that list here, so that it needs no search.
  struct ListEntry {
    uint32_t index = 0;
    enum State : uint8_t {
      kUnlisted,
      kDue,     // The shard calls Look() at its next check of deadlines.
      kPaused,  // The shard calls Look() at the time that Look() has returned.
    } state = kUnlisted;
    absl::Time idle_end = absl::InfiniteFuture();  // When the shard checks if it is still idle.
    bool listed() const { return state != kUnlisted; }
  } looked_after;

  // ---- The end of the activation (P6.10)

  // Ends the activation, perhaps a little later, if the actor is idle and has no unfinished work.
  enum class Timers : uint8_t { kMayKeepIt, kEndWithIt };
  void RetireIfIdle(absl::Time now, Timers timers = Timers::kMayKeepIt);
  // Called before the shard moves. If the actor's class has an OnDeactivate(), runs this function
  // once no other turn has to run, and then ends the activation. Otherwise does nothing.
  void RetireForMove();
  void StayAfterAll();  // Cancels RetireForMove(), because the shard does not move.
  bool leaving() const { return retirement_.leaving(); }
  bool busy() const;  // True while a move of the shard must wait for this actor.
  // Returns true if a move need not wait for the actor's run, because the next primary can replay
  // it.
  bool MayBeLeftToReplay() const;
  // Removes and returns the calls that have not begun to run, in order. Called when the activation
  // has ended.
  std::vector<kj::Own<InboundCall>> TakeWaiting();
  // Ends the activation at once. No more turns run. Waiting calls go back to their callers, which
  // send the calls again to the node that has the actor by then.
  void Stop();

  // For types that expire (P6.31). NoteUse() stores when the actor was last called, unless the
  // stored time is about right. Expire() erases an actor that has just been activated for this.
  void NoteUse();
  void Expire();

  // ---- For operators

  absl::Status Unsuspend();  // Returns FailedPrecondition if the actor is not suspended.
  std::string WhySuspended() const { return failures_.WhySuspended(); }
  // Count the one-way calls in the mailbox, or make them fail. Both return their number.
  size_t CountTold() const { return mailbox_.CountTold(); }
  size_t DropTold(const kj::Exception& why) { return calls_.DropTold(mailbox_, why); }
  // RunMonitor explains these four.
  std::optional<RunReport> ReportRun(absl::Time now) const { return monitor_.Report(now); }
  bool paused() const { return monitor_.paused(); }
  std::string OpenTurn() const { return monitor_.NameOfTurn(); }
  absl::Time TurnSeen() const { return monitor_.TurnSeen(); }
  // Replays a paused run, even if it has crashed a node. Returns FailedPrecondition if no run is
  // paused.
  using Recorded = PendingReplay::Recorded;
  absl::Status RetryRun(Recorded effects);
  // Ends the run, paused or not. Its own changes are undone, its effects stay, and its caller gets
  // a final error. Returns FailedPrecondition if there is no run.
  absl::Status EndRun();
  // Replaces `longest` if the first call in the mailbox has waited longer.
  void NoteWait(absl::Time now, LongestWait& longest) const;
  // Returns the part that decides about the actor's savepoint, or null if there is no savepoint.
  Holder* holder() const { return self_.holder(); }

 private:
  struct ClosedTurn {
    std::unique_ptr<Turn> turn;
    TurnEnd end;
  };
  enum class Dropped : uint8_t { kNo, kYes };  // See Turn::dropped.

  bool tentative() const { return kept_.savepoint != nullptr; }
  bool parts_wait() const { return parts_ != nullptr && parts_->waiting() > 0; }

  // ---- Calls that arrive
  void NoteArrival();
  bool HasNoTrouble() const;
  bool MaySkipMailbox(absl::Time now, NextEntryKind call) const;
  void RunAtOnce(absl::Time now, kj::Own<InboundCall> call);

  // ---- What runs next
  void RunReadySoon();
  bool RunTurns();
  ActorFacts Facts() const;
  std::optional<size_t> NextEntry() const;
  NextEntryKind KindOfEntry(std::optional<size_t> index) const;
  bool WorkerAllowsTurn();
  bool TakeStep(NextStep step, std::optional<size_t> entry);
  std::string WhyCallsWait() const;
  void BetweenTurns();
  bool PauseAtEndOfSlice(int turns, absl::Time since);
  bool Quarantined();
  bool WaitsForTrial();
  const char* NextPlace() const;
  void RunEntry(size_t index);
  void RunCall(kj::Own<InboundCall> call);
  bool PassesScreen(TableId table, kj::Own<InboundCall>& call);
  bool StartReplay();

  // ---- The actor's object
  bool MakeReady();
  bool HasTentativeChanges() const;
  void BeginObject();
  void DropObject();
  void React(const Failures::Reaction& reaction, const kj::Exception& failure);
  void RefuseWaiting(const kj::Exception& why);

  // ---- Turns that run a call
  void BeginTurn(TurnKind kind, UserCode code, absl::Time deadline);
  void StartMutating(kj::Own<InboundCall> call);
  void BeginTentative(const CallHeader& call);
  void AwaitMethod(kj::Promise<void> running);
  void AnswerTurn(kj::Maybe<kj::Exception> failure);
  void AnswerFailure(Turn& turn, TurnEnd end, const kj::Exception& cause);
  void Answer(kj::Own<InboundCall> call, CallOutcome&& outcome, CallAnswers::Retry retry);

  // ---- The actor's own turns, which no call has started
  void BeginOwnTurn(TurnKind kind, const char* place, Id128 id, const CallChain& callers);
  void StartOwn(TurnKind kind, Id128 id, kj::Function<kj::Promise<void>()> work, TableId part = 0,
                std::string note = {});
  void StartTimerTurn(kj::Own<ActorTimer::Entry> entry);
  void WakePart(TableId table, std::optional<std::string> replayed = std::nullopt);
  void EndOwn(kj::Maybe<kj::Exception> failure);

  // ---- The end of a turn
  void OnCodeEnded(kj::Maybe<kj::Exception> failure);
  void EndTurn(kj::Maybe<kj::Exception> failure);
  ClosedTurn CloseTurn(kj::Maybe<kj::Exception>& failure);
  kj::Maybe<kj::Exception> KeepChanges();
  void EndOpenTurn(const kj::Exception& why, Dropped dropped = Dropped::kNo);
  void RewindTurn();

  // ---- Deadlines, and the end of the activation
  absl::Time NextLook(absl::Time now) const;
  void EndOverdueTurns(absl::Time now);
  void EndTurnsForErasure(absl::Time now);
  bool HasUnfinishedWork() const;
  void ProceedToRetire();
  void Deactivate();

  // Implements ActorTurns.
  void RunReady() override;
  void KeepLooking() override;
  const InboundCall* CallOfRead() override { return reads_.Current(); }
  CallMetadata MetadataOfCall() override;
  ActorParts& Parts() override;
  void OnShared() override;
  void OnRefused() override;
  bool HoldsBack(uint64_t type, uint64_t interface_id, uint16_t method_id,
                 const Payload& results) override;
  const TaskGroup& task_group() const override { return turn_->tasks; }
  // Implements ActorTimers::Owner.
  void OnTimer(kj::Own<ActorTimer::Entry> entry) override;
  void Discard(kj::Promise<void> wait) override { DestroyLater(self_.tasks, kj::mv(wait)); }
  // Implements ActorParts::Owner.
  void OnRollBack() override;
  bool Erase() override;
  void ReplaceState(Row state) override;
  // Implements TurnSlice::Waiter and kj::TaskSet::ErrorHandler.
  void OnSlice() override;
  void taskFailed(kj::Exception&& exception) override { self_.OnBug(kj::mv(exception)); }

  // Members are destroyed in reverse order. So running turns end before the actor's object is
  // destroyed, and the object is destroyed before the parts that its destructor may use.
  ActorSelf self_;
  KeptState kept_;
  CallAnswers calls_;
  CallOrigins origins_;
  std::unique_ptr<ActorParts> parts_;  // Null while the actor uses no module.
  ActorTimers timers_;
  TurnContext context_;
  ActorObject object_;
  Mailbox mailbox_;
  Failures failures_;
  ReadTurns reads_;
  std::unique_ptr<Turn> turn_;  // The running turn that may change the actor, or null.
  PendingReplay replay_;
  RunMonitor monitor_;
  Retirement retirement_;
  enum class Pace : uint8_t {
    kFree,
    kBusy,     // A function of this object will start the next turn before it returns.
    kPausing,  // No turn begins until the TurnSlice wakes this actor.
  } pace_ = Pace::kFree;
  CopyPacer copy_pacer_;
  bool holds_results_ = false;    // HoldsBack() has set a timer.
  bool waits_for_trial_ = false;  // The last result of WaitsForTrial().
  kj::Own<void> backlog_;         // Counts for Overload while the actor waits for a slice.
  Router::Caller caller_;
  kj::TaskSet tasks_;
};

}  // namespace troupe
