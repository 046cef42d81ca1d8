// Activation: an actor that is active on this node, with its C++ object, its mailbox and its turns.
// A turn is one run of a method, a timer or another handler of the actor.
//
// Used on one event loop only. Turns follow docs/protocol.md P6. Turns that may change the actor
// run one at a time. $readOnly methods may run at the same time, but never beside a turn that may
// change the actor. Turns start in the order of the Mailbox. A turn that has begun goes on even if
// the link to its caller is lost. The actor's state is encoded at the end of each turn, so a turn
// that fails undoes only its own changes. The actor's object is created when a turn needs it, and
// destroyed when the actor is idle or a turn has failed. The activation itself stays for longer if
// the actor has failed lately, because it counts these failures, and suspends the actor if there
// are too many.
//
// A call passes through these parts:
//   Deliver()     refuses the call, runs it at once, or puts it into the Mailbox
//   RunReady()    picks what runs next
//   ReadTurns     runs a $readOnly method
//   Turn          runs any other method on the ActorObject; CallOrigins sends the calls it makes
//   CloseTurn()   saves the changes of the turn in KeptState, or undoes them
//   CutTurn       is a turn that a failover has interrupted, until it is replayed
//   CallAnswers   sends the answer when all in-sync replicas have these changes
// All that modules add to the actor is behind ActorParts.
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
#include "troupe/actors/activation/cycle_finder.h"
#include "troupe/actors/activation/failures.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/long_turn.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/activation/read_turns.h"
#include "troupe/actors/activation/turn_context.h"
#include "troupe/runtime/destroy_later.h"

namespace troupe {

// How many calls of clients may wait at one actor. Further ones fail with OVERLOADED, so that the
// clients slow down.
inline constexpr size_t kMailboxMax = 1024;
// How many calls may wait at one actor before calls of other actors are refused, too. This limit is
// higher than kMailboxMax, because a calling actor already slows down while it waits for the
// answer, and an error would leave its work half done.
inline constexpr size_t kMailboxOfActorsMax = 1 << 16;

// How many $readOnly methods of one actor may run at the same time. Further $readOnly calls wait.
inline constexpr size_t kReadersMax = 1024;

// How long OnDeactivate() may take. After this time OnDeactivate() is cancelled, so that it does
// not delay a move of the shard any longer.
inline constexpr absl::Duration kDeactivateLimit = absl::Seconds(4);

class Activation final : private ActorTurns,
                         private ActorTimers::Owner,
                         private ActorParts::Owner,
                         private TurnSlice::Waiter,
                         private kj::TaskSet::ErrorHandler {
 public:
  using Shard = ActivationShard;

  Activation(Host& host, Shard& shard, ActorId id, const ActorType& type);
  ~Activation() noexcept(false);
  KJ_DISALLOW_COPY(Activation);

  // Loads the actor's data that the shard has stored. `stored` is null if the shard has no data of
  // the actor. Must be called before any call is delivered.
  void Load(const StoredActor* stored);

  // Takes a call: runs, queues, answers or refuses it. Returns false, and leaves `call` as it is,
  // if the activation has ended, or if the Quarantine holds
  // the method. The call must then be sent again later.
  bool Deliver(absl::Time now, kj::Own<InboundCall>& call);
  // RunDirectly() needs that MayRunDirectly() has just returned true.
  bool MayRunDirectly(absl::Time now, const MethodInfo& method, const CallMetadata& metadata);
  void RunDirectly(DirectCall& call);

  // Each call carries a list of the turns that wait for its answer. `link` is an entry of such a
  // list, and names a turn of this actor. Returns true if that turn is still running.
  bool Waits(const ChainLink& link);
  // Answers a call that asks for the actor's state. The answer is the state that was saved last,
  // without tentative changes.
  void DeliverAskState(kj::Own<InboundCall> call);
  void Wake();  // Called by the shard when the wake time of the actor may have come.
  void Nudge() { RunReadySoon(); }  // See ActivationShard::Nudge().

  // Called regularly by the shard. Answers calls whose deadline has passed, and ends turns that
  // last too long. Returns the latest time at which the shard must call Look() again. Returns
  // InfiniteFuture if the actor is idle. idle_since() then gives the time at which it became idle.
  absl::Time Look(absl::Time now);
  absl::Time idle_since() const { return retirement_.active_at; }
  // Returns true if the shard has stored no state of the actor.
  bool stateless() const { return kept_.state->empty(); }
  // The shard has a list of the activations whose deadlines it checks regularly, by calling Look().
  // This struct is this activation's position and state in that list.
  struct ListEntry {
    uint32_t index = 0;
    enum State : uint8_t {
      kUnlisted,
      kDue,     // The shard calls Look() at its next check of deadlines.
      kPaused,  // The shard calls Look() at the time that Look() has returned.
    } state = kUnlisted;
    absl::Time idle_end = absl::InfiniteFuture();  // When the shard looks whether it is still idle.
    bool listed() const { return state != kUnlisted; }
  } looked_after;

  // Ends the activation, perhaps a little later, if the actor is idle and has no unfinished work.
  enum class Timers : uint8_t { kMayKeepIt, kEndWithIt };
  void RetireIfIdle(absl::Time now, Timers timers = Timers::kMayKeepIt);
  // Called before the shard moves. If the actor's class has an OnDeactivate(), runs this function
  // once no other turn has to run, and then ends the activation. Otherwise does nothing.
  void RetireForMove();
  void StayAfterAll();  // Cancels RetireForMove(): the shard does not move.
  bool leaving() const { return retirement_.why != Retirement::Why::kNone; }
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

  // Ends the suspension, as an operator asked. Returns FailedPrecondition if the actor is not
  // suspended.
  absl::Status Unsuspend();
  std::string WhySuspended() const;
  // For operators: the one-way calls in the mailbox.
  size_t CountTold() const;
  size_t DropTold(const kj::Exception& why);  // Returns how many have failed.
  // For operators: the run that has begun and not ended, if there is one.
  std::optional<RunReport> ReportRun(absl::Time now) const;
  bool paused() const { return pause_is_logged_; }  // As of the last Look().
  // Replays a paused run, even if it has crashed a node. With kAreAccepted, each recorded effect
  // stands for the replay's call of the same method (Journal::AcceptRecordedEffects()). Returns
  // FailedPrecondition if no run is paused.
  enum class Recorded : uint8_t { kMustRecur, kAreAccepted };
  absl::Status RetryRun(Recorded effects);
  // Ends the run, paused or not. Its own changes are undone, its effects stay, and its caller gets
  // a final error. Returns FailedPrecondition if there is no run.
  absl::Status EndRun();
  Payload AnswerWaiters(const Payload& request);  // For the CycleFinder of any actor.
  // Called when the bugs of this actor in the cluster map have changed (P8.4).
  void OnQuarantine();

  bool idle() const;
  bool busy() const;  // True while a move of the shard must wait for this actor.
  // Returns true if the actor's run has waited for so long that a move leaves it to the next
  // primary.
  bool MayBeLeftToReplay() const;
  bool running() const { return turn_ != nullptr || kept_.reads > 0; }
  std::string OpenTurn() const;  // Name of the running turn, for messages. Empty if none runs.
  // Returns the approximate start time of the oldest running turn: the time at which Look(), the
  // regular check of deadlines, first saw it. Returns InfiniteFuture if no turn is running, or if
  // Look() has not been called since the turn began.
  absl::Time TurnSeen() const;
  // Replaces `longest` if the first call in the mailbox has waited longer.
  void NoteWait(absl::Time now, LongestWait& longest) const;
  const ActorType& type() const { return self_.type; }
  const ActorId& id() const { return self_.id; }
  Holder* holder() const { return parts_ == nullptr ? nullptr : parts_->holder(); }  // Or null.

 private:
  struct Turn;
  struct CutTurn;
  // How a turn has ended. In all cases but the first, its own changes are undone.
  enum class TurnEnd : uint8_t {
    kSucceeded,
    kRefused,  // By troupe, and not for a fault of its code. It has left no trace.
    kFailed,   // By an error of its own, without an effect.
    kFailedAfterEffect,
  };
  enum class Dropped : uint8_t { kNo, kYes };  // By an operator or an erasure.

  // ---- activation.cc: decides what runs next
  std::optional<kj::Exception> WhyNotAdmitted(const InboundCall& call) const;
  void RunReady() override;
  void RunReadySoon();
  void KeepLooking() override;
  bool RefusesAsOverload(InboundCall& call);
  void NoteArrival();
  bool RunTurns();
  bool HasWork() const;
  std::optional<size_t> NextEntry() const;  // nullopt if no mailbox entry may run now.
  void BetweenTurns();
  void RunEntry(size_t index);
  void RunCall(kj::Own<InboundCall> call);
  bool TooDeep() const;
  bool tentative() const { return kept_.savepoint != nullptr; }
  bool unfit() const { return parts_ != nullptr && !parts_->unfit().empty(); }
  bool parts_wait() const { return parts_ != nullptr && parts_->waiting() > 0; }
  bool PauseAtEndOfSlice(int turns, absl::Time since);
  void OnSlice() override;
  std::string Running() const;
  std::string WhoHolds() const;

  // ---- activation_at_once.cc: calls to a free actor
  bool IsFree() const;
  bool MayRunAtOnce(absl::Time now, bool read_only);
  void RunAtOnce(absl::Time now, absl::FunctionRef<void()> start);
  void StartMutating(DirectCall& call);
  const InboundCall* CallOfTurn();
  const InboundCall* CallOfRead() override { return reads_.Current(); }
  CallMetadata MetadataOfCall() override;

  // ---- activation_turns.cc: turns that may change the actor
  void BeginTurn(TurnKind kind, UserCode code, absl::Time deadline);
  void BeginOwnTurn(TurnKind kind, const char* place, Id128 id, const CallChain& callers,
                    absl::Time deadline);
  void StartMutating(kj::Own<InboundCall> call);
  void AwaitMethod(kj::Promise<void> running);
  void OnCodeEnded(kj::Maybe<kj::Exception> failure);
  void OnRefused() override;
  void EndTurn(kj::Maybe<kj::Exception> failure);
  void AnswerTurn(kj::Maybe<kj::Exception> failure);
  void Answer(kj::Own<InboundCall> call, CallOutcome&& outcome, kj::Maybe<kj::Exception>& failure,
              TurnEnd end);
  void StartOwn(TurnKind kind, Id128 inbound, kj::Function<kj::Promise<void>()> work,
                TableId part = 0, std::string note = {});
  void EndOwn(kj::Maybe<kj::Exception> failure);
  TurnEnd CloseTurn(kj::Maybe<kj::Exception>& failure);
  kj::Maybe<kj::Exception> KeepChanges();
  TurnEnd EndOf(const kj::Maybe<kj::Exception>& failure) const;

  // ---- activation_replay.cc: runs that a failover has cut short, and paused ones
  void OnShared() override;
  void ForgetBegunTurn();
  void FindCutTurn();
  bool IsOfCutTurn(const InboundCall& call) const;
  std::optional<kj::Exception> WhyNotReplayed() const;
  bool StartCutTurn();
  bool RefuseCutTurn(const kj::Exception& why);
  void EndCutTurn(const kj::Exception& why);
  void DropCutTurn();
  void RewindTurn();
  const Journal* JournalOfRun() const;
  std::string NameOfRun() const;
  std::string WhyPaused(absl::Time now) const;
  InboundCall* CallOfRun() const;  // Null unless the cut or open turn is that of a call.
  Id128 IdOfRun() const;
  void LogIfPaused(absl::Time now);

  // ---- activation_memory.cc: refusals while memory is full
  std::string WhyNoRoom() const;
  bool PauseForMemory();
  std::unique_ptr<kj::Exception> WhyPutOff();
  kj::Exception RefuseForMemory(const std::string& what, const std::string& why);
  kj::Maybe<kj::Exception> SaveTurn();

  // ---- activation_own_turns.cc: timers and parts
  void OnTimer(kj::Own<ActorTimer::Entry> entry) override;
  void Discard(kj::Promise<void> wait) override { DestroyLater(self_.tasks, kj::mv(wait)); }
  void StartTimerTurn(kj::Own<ActorTimer::Entry> entry);
  ActorParts& Parts() override;
  void WakePart(TableId table, std::optional<std::string> cut = std::nullopt);
  void AnnounceWake() override;
  ActorPart::Names NamesOf(TableId part) const { return parts_->NamesOf(part); }

  // ---- activation_object.cc: the actor's object, and what happens after failures
  bool Ready();
  bool Quarantined();
  bool WaitsForTrial();
  const char* NextPlace() const;
  void BeginObject();
  void DropObject();
  void OnNewerState(const std::string& why);
  void OnFailedCall(const kj::Exception& failure);
  void ReportHalfDone(const InboundCall& call, const kj::Exception& why, const Journal& journal,
                      bool was_replay);
  bool TellPartOfFailure(TableId part, const kj::Exception& failure, bool is_final);
  void OnFailedOwnTurn(const kj::Exception& failure, TurnKind kind, TableId part = 0);
  void OnRefusedOwnTurn(const kj::Exception& why, TurnKind kind);
  void TellOfEnd(ActorEnd end, const kj::Exception& why);
  void RefuseWaiting(const kj::Exception& why);
  std::optional<kj::Exception> Refusal(const InboundCall& call) const;
  void OnRollBack() override;

  // ---- activation_end.cc: deadlines, and the end of the activation
  absl::Time NextLook(absl::Time now) const;
  absl::Time CheckDeadlines(absl::Time now);
  void EndWhatNeverEnds(absl::Time now);
  void EndOpenTurn(const kj::Exception& why, Dropped dropped = Dropped::kNo);
  void LookAtRun(absl::Time now);
  std::optional<uint64_t> LinkOfTurn();
  bool HasUnfinishedWork() const;
  bool Leaving() const;
  void ProceedToRetire();
  void LimitDeactivation();

  // ---- activation_erase.cc: an erasure from outside
  bool erasing() const { return parts_ != nullptr && parts_->erases(); }
  bool MayErase(const InboundCall& call) const;
  void EndTurnsForErasure(absl::Time now);
  bool Erase() override;
  absl::Time LastUse() const override;

  void taskFailed(kj::Exception&& exception) override { self_.OnBug(kj::mv(exception)); }

  struct Retirement {
    enum class Why : uint8_t { kNone, kIdle, kAsked, kForMove } why = Why::kNone;
    bool deactivated = false;    // OnDeactivate() has begun or is not needed. No turn follows.
    bool awaiting_safe = false;  // The activation ends once all in-sync replicas have its changes.
    uint64_t safe_batch = 1;     // All in-sync replicas are known to have it.
    absl::Time active_at;        // When the actor was last found to have work.
  };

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
  std::unique_ptr<Turn> turn_;           // The running turn that may change the actor, or null.
  std::unique_ptr<CutTurn> cut_;         // Null unless a run waits for its replay.
  std::unique_ptr<CycleFinder> cycles_;  // Null unless a turn keeps calls of actors waiting.
  Retirement retirement_;
  enum class Pace : uint8_t {
    kFree,
    kBusy,     // A function of this object will start the next turn before it returns.
    kPausing,  // No turn begins until the TurnSlice wakes this actor.
  } pace_ = Pace::kFree;
  bool pause_is_logged_ = false;
  bool loaded_in_pace_ = false;   // See PauseForMemory().
  bool waits_for_trial_ = false;  // What WaitsForTrial() has last said.
  kj::Own<void> backlog_;         // Counts for Overload while the actor waits for a slice.
  Router::Caller caller_;
  kj::TaskSet tasks_;
};

}  // namespace troupe
