// Journal: the record of one run, from which another primary can replay it (docs/channels.md, R1 to
// R6). It also sends the run's awaited calls, and hands all outcomes to the run one at a time.
//
// A *run* is a call, one-way call, reminder or notice, through all failovers. Each time that its
// code starts is an *execution*. Whatever an execution waits for or draws at random is a *step*. A
// step that may change something outside the actor is an *effect*; the others are *queries*. Each
// outcome has a *place*, which says in which order the run has heard it. For example:
//
//   the method                        its step
//   price = co_await shop.price()     a query with the outcome 30, at place 1
//   co_await bank.withdraw(price)     an effect with an empty outcome, at place 2
//   co_await post.ship(item)          an effect that is still open when the node dies
//
// The journal stays in this process until the run's first letter or request leaves, here the
// withdrawal. From then on it is *shared*: its steps are in the shard's log, and so on all
// replicas. The next primary runs the method again. This replay gets the recorded outcome of each
// step that it makes again, in the recorded order. So it sees the price 30, withdraws nothing, and
// waits for the answer to the call of ship() that has already left.
//
// A replay is *catching up* until it has made all recorded effects again. Meanwhile its new effects
// are held back, because it may have gone another way. If it never catches up, the run is *paused*.
//
// Used on one event loop only. Source: the journals of Restate, and the histories of Temporal.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/actors/calls/call_fingerprint.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/task.h"

namespace troupe {

class Journals;

// Says what a step does. A replay recognizes the step by `id` and `callee`, and then compares the
// checksum.
struct StepKey {
  Id128 id;  // Derived from the run, and from its count of steps with this callee and method.
  // For a step without a callee, the type is 0 and the key is a text: "POST https://pay.example".
  ActorId callee;
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  CallFingerprint checksum = {};  // Of the arguments.
};

// An awaited call that travels as a letter.
struct Ask {
  StepKey key;
  CallHeader header;  // Its id is an ActorCall, and its chain ends with the calling run.
  Payload params;
  // Until when the call may begin. It applies only if the method has set it, or if the call is the
  // run's only effect (R2).
  absl::Time deadline;
  bool has_own_deadline = false;  // The method has set it, and so wants to hear of a refusal.
  bool is_effect = true;          // False for a read, and for the calls in a transaction's body.
  bool has_begun = false;         // It runs already, as a direct call, so it must leave at once.
};

// A step that needs no letter, such as a read, a sleep or an HTTP request.
struct Query {
  // Does the work. If its result is empty, only the place is recorded, and a replay does the work
  // again.
  RecycledFunction<kj::Promise<Payload>()> attempt;
  // Returns true if the error says that troupe has declined to do the work. The method never hears
  // such an error: the attempt is retried if the run has an effect, and otherwise the whole run is
  // refused. Null if there are no such errors.
  bool (*is_refusal)(const kj::Exception& error) = nullptr;
  enum class Kind : uint8_t {
    kOther,
    kRead,  // A read of an actor. Later letters to that actor must not overtake it.
    kSleep,
    kEffect,  // A request that changes something outside the cluster.
  } kind = Kind::kOther;
  absl::Time begins = {};  // For an effect: the cluster's time, which its open step keeps.
};

class Journal : public std::enable_shared_from_this<Journal> {
 public:
  // The turn that executes the run.
  class Execution {
   public:
    // Called when the journal is first shared. It goes into the next batch, so the actor's
    // BegunTurn, which names this run, must go there, too.
    virtual void OnShared() = 0;
    // Called when something that the run needs was refused, and the run has no effect. The run
    // hears no more outcomes, and must be undone with the error refusal(). Its code may be on the
    // stack.
    virtual void OnRefused() = 0;
    // Keeps the errors of effects until the run awaits them. For a call, the source is a
    // DeadLetter.
    virtual const TaskGroup& task_group() const = 0;
    // Returns true if the run must not hear these results yet. It then hears no later outcome
    // either, until the execution calls HandOutAgain().
    virtual bool HoldsBack(uint64_t /*type*/, uint64_t /*interface_id*/, uint16_t /*method_id*/,
                           const Payload& /*results*/) {
      return false;
    }

   protected:
    ~Execution() = default;
  };

  Journal(Journals& shard, ActorId actor, Id128 run);  // Use Journals::Begin().
  ~Journal() noexcept;
  KJ_DISALLOW_COPY(Journal);

  // ---- Beginning and end

  // Begins an execution. Each one after the first is a replay.
  void Attach(Execution& execution);
  // Ends the execution, and rejects the promises of its open steps. The record stays for the next
  // one.
  void Detach();
  // Ends the run, and deletes the record. Letters that have left still run.
  void Forget();
  void HandOutAgain() { settle_next_.RequestBeforeLast(); }  // See Execution::HoldsBack().

  // True from when an effect leaves, unless its answer says that it has changed nothing.
  bool has_effects() const { return effects_ > 0; }
  Id128 run() const { return run_; }
  bool shared() const { return shared_; }
  bool has_called() const { return has_called_; }  // It has called an actor, or tried to.
  const std::optional<kj::Exception>& refusal() const { return refusal_; }
  // Returns true if the turn may end: all its calls that are effects are answered, and a replay has
  // made all recorded effects.
  bool settled() const { return open_effects_ == 0 && !catching_up(); }
  // Resolves when settled() becomes true. Call it when the method has ended, with its error if it
  // has thrown one.
  kj::Promise<void> WhenSettled(const kj::Maybe<kj::Exception>& failure);

  // ---- Steps. Their promises resolve and reject like that of CallOrigin::Call().

  // Call() makes a step that travels as a letter, and Make() any other step. If an earlier
  // execution has recorded the outcome, they hand that out instead of doing the work.
  kj::Promise<Payload> Call(Ask&& ask);
  kj::Promise<Payload> Make(StepKey&& key, Query&& query);
  // Returns when an earlier execution has begun this request, if one has. That is `unknown` if the
  // step has no time.
  std::optional<absl::Time> WhenBegun(const StepKey& key, absl::Time unknown);
  // Returns true if a call to `callee` could overtake an earlier one unless it goes by Call().
  bool HasLettersFor(const ActorId& callee) const;
  // Returns true if the next step may run as a direct call (C12). One of the next two functions
  // must then record it.
  bool MayCallDirectly(const ActorId& callee) const;
  void NoteDirectRead(StepKey&& key, const Payload& results);
  kj::Promise<Payload> NoteDirectChange(StepKey&& key, Payload results);
  // Says that an answered call has changed nothing after all, such as a commit that was denied.
  void NoteNoEffect(Id128 step, const ActorId& callee);

  // Returns the value that was recorded under this name, such as by an earlier execution. If there
  // is none, records `choice` and returns nullopt.
  std::optional<uint64_t> RecallOrNote(Id128 name, uint64_t choice);
  // Returns the same time until the run hears its next outcome. `clock` reads the wall clock.
  absl::Time Now(absl::FunctionRef<absl::Time()> clock);
  // Returns the same numbers in each execution. Nobody who lacks the journal can predict them.
  uint64_t Random();

  // Puts the record so far into the next batch. Steps that are effects do this themselves.
  void Share();
  // Records the parameters of a client's call. The client sends them again only until its deadline,
  // and a replay may come later.
  void KeepParams(const Payload& params);
  Payload KeptParams() const;  // Empty if there are none.
  // Refuses the whole run (see Execution::OnRefused()). Throws if the run has an effect.
  void Refuse(kj::Exception why);

  // ---- For operators

  // Returns how the replay differs from the record, if it has been held back for a while.
  std::string WhyPaused(absl::Time now) const;
  // Lets a paused run go on. Each recorded effect then stands for the replay's call of the same
  // method, whatever its callee and arguments are. Effects that the replay omits stay as they are.
  // Call it before Attach().
  void AcceptRecordedEffects() { accepts_ = true; }
  bool accepts_recorded_effects() const { return accepts_; }
  // Returns the recorded effects that this execution has not made. Call it before Detach().
  std::vector<std::string> DescribeOmittedEffects() const;
  std::vector<std::string> DescribeEffects() const;  // The first few, and the number of the rest.
  std::string DescribeWait() const;                  // Empty if no step is open.
  // Returns the last few actors that a module has called for this run. The module may hold a claim
  // on them, such as the lock of a transaction.
  std::vector<ActorId> ListClaimed() const;

 private:
  friend class Journals;
  class OpenQuery;

  using Name = std::pair<Id128, ActorId>;  // Of a step.
  using NameView = std::pair<Id128, ActorView>;
  struct ByName {
    using is_transparent = void;
    bool operator()(const auto& a, const auto& b) const {
      return a.first != b.first ? a.first < b.first : ActorView::Less()(a.second, b.second);
    }
  };

  // A call of the present execution that has no answer yet.
  struct Wait {
    Ask ask;
    absl::Time since;
    Fulfiller<Payload> fulfiller = {};
  };
  struct Step {
    StepNote note;
    const ActorId* callee = nullptr;  // Points into the step's key in steps_.
    uint64_t interface_id = 0;
    uint16_t method_id = 0;
    CallFingerprint checksum;  // Write() puts it into `note`.
    Payload outcome;
    HeldLetter* entry = nullptr;  // The step in the shard's log, or null.
    bool unwritten = false;       // The log lacks its newest form, so it is in unwritten_.
    bool made = true;             // The present execution has made this step.
    RecycledList<Wait> waits;

    bool awaits_answer() const { return note.outcome == Ending::kOpen && note.ask != Id128(); }
  };
  // The run's open calls to one actor. A letter waits in `unsent` while it could overtake an
  // earlier call, while a replay is catching up, or while its callee has no shard.
  struct Lane {
    size_t open_reads = 0;
    size_t open_letters = 0;
    // A *lone* effect has left as the run's only one, and so with a deadline. It may be refused and
    // sent again, so later letters wait for its answer (R2).
    bool lone_effect_is_open = false;
    RecycledList<Wait> unsent;
  };
  using Lanes = RecycledMap<ActorId, Lane>;
  // An outcome that is known, and waits for its turn to be handed to the run.
  struct Heard {
    Fulfiller<Payload> fulfiller;
    CallOutcome outcome;
    TaskGroup::Note unawaited;   // Of an error.
    const Step* call = nullptr;  // Set if the execution may hold its results back.
  };

  // ---- For Journals
  void Load(HeldLetter& entry);
  void Hear(ActorView callee, const StepNote& answer, Payload params);
  void Write();
  void LookAtMap();
  void Close();

  // ---- The record
  Step* Find(Id128 id, ActorView callee);
  Step* Match(StepKey& key, bool is_effect);
  Step* FindUnmadeEffect(const StepKey* like);
  Step& Record(StepKey&& key, Ending outcome, Payload params);
  void SetEffect(Step& step, bool is_effect);
  void Enlist(Step& step);
  std::optional<kj::Exception> WhyFull() const;
  std::string Describe(const ActorId& callee, uint64_t interface_id, uint16_t method_id) const;
  std::string Describe(const StepKey& key) const;

  // ---- Letters
  void Enqueue(Wait&& wait);
  void SendReady(Lanes::iterator lane);
  bool TrySend(Lane& lane, Wait& wait);
  void Send(Lane& lane, Wait&& wait, ShardId to, absl::Time deadline);
  void Decline(Wait&& wait, kj::Exception why);
  void Conclude(Step& step, Ending outcome, bool is_effect, Payload params);
  void HandOutAnswer(const Step& step, Wait&& wait);

  // ---- Queries
  Task<Payload> Perform(StepKey&& key, Query&& query, const Step* known);
  uint32_t RecordQuery(const StepKey& key, Query::Kind kind, const CallOutcome& outcome);

  // ---- Replays, and the order of outcomes
  bool catching_up() const {
    return unmade_effects_ > 0 && !accepts_ && !Mutated(kDivergenceIgnored);
  }
  void NoteHeldBack(std::string what);
  void GoOn();
  kj::Promise<Payload> Replay(const Step& step);
  kj::Promise<Payload> InOrder(uint32_t place, CallOutcome&& outcome, const Step* call = nullptr);
  void HandOut(uint32_t place, Fulfiller<Payload>&& fulfiller, CallOutcome&& outcome,
               TaskGroup::Note unawaited = {}, const Step* call = nullptr);
  bool IsHeldBack(const Step& call);
  void SettleNext();

  Journals* shard_;  // Null once the run has ended, or the shard no longer serves.
  const ActorId actor_;
  const Id128 run_;

  RecycledMap<Name, Step, ByName> steps_;
  RecycledVector<Step*> unwritten_;
  size_t unwritten_bytes_ = 0;  // The size of those steps that Journals has not counted yet.
  size_t outcome_bytes_ = 0;
  size_t open_bytes_ = 0;       // The parameters of calls without an answer.
  uint32_t places_ = 0;         // The last place that an outcome has got.
  bool lacks_queries_ = false;  // A query had no room, so no later effect could be replayed.
  bool has_called_ = false;
  bool shared_ = false;
  bool listed_ = false;        // Journals will call Write() for the next batch.
  size_t effects_ = 0;         // The steps that are effects.
  size_t open_effects_ = 0;    // The letters that are effects and are unsent or unanswered.
  size_t unmade_effects_ = 0;  // The recorded effects that this execution has not made yet.
  Lanes lanes_;
  RecycledList<ActorId> claimed_;  // See ListClaimed().

  // ---- The present execution
  Execution* execution_ = nullptr;
  uint32_t executions_ = 0;  // How many executions have ended in this process.
  bool replays_ = false;
  bool accepts_ = false;  // See AcceptRecordedEffects().
  std::optional<kj::Exception> refusal_;
  RecycledList<OpenQuery*> open_queries_;
  RecycledMultimap<uint32_t, Heard> heard_;  // By place.
  // The recorded places of the queries that this replay does again. Outcomes with later places
  // wait.
  std::multiset<uint32_t> pending_places_;
  uint32_t last_place_ = 0;  // Of the outcome that the run has heard last.
  std::optional<std::pair<uint32_t, absl::Time>> now_;  // With last_place_ at that reading.
  std::optional<Id128> seed_;
  uint64_t draws_ = 0;  // How often this execution has called Random().
  // For WhyPaused(): what the replay first tried to do while it was catching up, and when.
  std::string held_back_;
  absl::Time held_since_ = absl::InfiniteFuture();
  RecycledList<Fulfiller<void>> await_catching_up_;
  Fulfiller<void> awaits_settling_;
  Deferred settle_next_{[this] { SettleNext(); }};
};

}  // namespace troupe
