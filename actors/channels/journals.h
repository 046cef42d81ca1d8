// Journals: the calls for which the actors of one shard wait, and what they have heard. A method
// that runs again gets its answers from here, and sends nothing twice (docs/channels.md C9 to C15).
//
// Used on one event loop only. A *run* is one execution of a method, through all failovers and
// attempts, and each of its calls is a *step*. The copies get a step only if its run still waits
// when a batch is made.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/host.h"

namespace troupe {

struct Ask {
  CallHeader header;  // Its id is an ActorCall.
  Payload params;
  absl::Time deadline;
  std::optional<Id128> run = std::nullopt;  // Nothing if the calling code never runs again.
  Id128 step = {};                          // Names the call within its run, with the callee.
  uint64_t checksum = 0;                    // Of the method and the arguments.
  bool has_begun = false;                   // As a direct call, so nothing may refuse it.
  bool may_be_query = false;                // Only nodes that host a type know its reads.
  ScopeState scope = ScopeState::kNone;

  const ActorId& caller() const { return std::get<ActorCall>(header.id).caller; }
};

// Names a step that has no letter.
struct StepKey {
  Id128 run;
  Id128 step;
  ActorId callee;
  LazyChecksum checksum;
};

// A *query* is a step that may be made again, such as a read (C14, C15).
struct QueryKind {
  bool only_order = false;  // Every execution makes it again, and it says nothing but "done".
  bool only_time = false;   // It is a sleep.
  bool has_effect = false;
  bool (*says_try_later)(const Payload& results) = nullptr;

  bool IsTurnedAway(const CallOutcome& outcome) const;  // By a temporary error, or by its results.
};

class Journals {
 public:
  class Owner {
   public:
    virtual const ClusterState& map() const = 0;
    virtual void MarkDirty() = 0;                            // Asks for a batch.
    virtual bool CannotRun(const ActorId& actor) const = 0;  // Until an operator helps.
    virtual uint64_t MemoryLimitBytes() const = 0;           // Of the node. 0 if it has none.
    virtual void TickAt(absl::Time time) = 0;
    virtual size_t BytesWaitingFor(ShardId to) const = 0;
    // Returns the id of the letter, which does not run before the event loop goes on.
    virtual Id128 PostTo(ShardId to, Letter letter, absl::Time deadline) = 0;

   protected:
    ~Owner() = default;
  };

  Journals(Host& host, ChannelLog& log, Owner& owner);  // All outlive this object.
  ~Journals() noexcept;
  KJ_DISALLOW_COPY(Journals);
  void Load(HeldLetter& step);

  // ---- For the actors. These change the next batch, so their causes must be in it, too (C1).

  // Ends as CallOrigin::Call() does.
  kj::Promise<Payload> Call(absl::Time now, ShardId to, Ask&& ask);
  // Returns true if Call() would make a letter for this step to the own shard.
  bool WouldSend(const ActorId& actor, std::optional<Id128> run, Id128 step, const ActorId& callee);
  bool WasSent(const Ask& ask);  // By an earlier execution, whose outcome Call() will pass on.
  void NoteDirect(const ActorId& actor, const StepKey& key, const Payload& results);  // C12
  // Call when a query with an effect begins, because its attempt may end before it.
  void NoteOpenEffect(const ActorId& actor, const StepKey& key);
  // `place` is that of its outcome among those of the run. By default it is the next one.
  void NoteQuery(const ActorId& actor, const StepKey& key, const CallOutcome& outcome,
                 const QueryKind& kind, std::optional<uint32_t> place = std::nullopt);
  static constexpr uint32_t kAtOnce = 0;  // The place of an outcome for which nobody has waited.
  struct Recalled {
    kj::Promise<Payload> outcome;  // Comes in its place.
    uint32_t place;
    bool fits;                // The query had the same arguments.
    bool stale;               // See StepNote.
    bool precedes_kept_read;  // One that this attempt does not make anew (C13).
  };
  std::optional<Recalled> Recall(const ActorId& actor, const StepKey& key);
  // Returns true for a stale query whose new outcome need not wait for a place.
  bool MayRenewAtOnce(const ActorId& actor, const StepKey& key);
  // Gives the run's `only_order` queries to the copies, who need them from its first call on.
  void ShareWaits(const ActorId& actor, Id128 run);
  // Returns the value that an earlier execution has chosen, or else notes and returns `fresh`.
  uint64_t Choose(const ActorId& actor, Id128 run, Id128 step, uint64_t fresh);
  // See CallScope::RecallOrNote(). Does nothing unless the run has a journal.
  std::optional<uint64_t> RecallOrNote(const ActorId& actor, Id128 run, Id128 step,
                                       uint64_t choice);
  // Returns an outcome that was just noted, after those that were heard before it.
  kj::Promise<Payload> InOrder(Id128 run, CallOutcome&& outcome);
  class Pause;
  enum class Attempt : uint8_t { kLast, kAbandoned, kFailed, kHindered };
  // Forgets the steps that a further attempt must make anew (C13), or all if there is none. Their
  // open calls are still answered.
  void End(const ActorId& actor, Id128 run, Attempt attempt);
  void ForgetIfUndone(const ActorId& actor, Id128 run);  // If it has changed no other actor.
  // The step has no effect any more. `why` is the error of its scope.
  void NoteUndone(const ActorId& actor, Id128 run, Id128 step, const kj::Exception& why);
  // Returns true if a run of the actor may have queries from an earlier execution.
  bool MayReplay(const ActorId& actor) const { return replayers_.contains(actor); }
  bool Waits(const ActorId& caller, const ActorId& callee) const;  // May rarely err towards true.

  // ---- For the shard

  void Hear(ActorView caller, ActorView callee, const StepNote& answer, Payload params);
  void Write();  // Adds the new steps to the log.
  size_t unwritten_bytes() const { return unwritten_bytes_; }
  void OnMap(absl::Time now);
  absl::Time Tick(absl::Time now);  // Returns when it must be called again for a deadline.

 private:
  using Name = std::pair<Id128, ActorId>;  // Of a run with its actor, or a step with its callee.
  using NameView = std::pair<Id128, ActorView>;
  struct ByName {
    using is_transparent = void;
    bool operator()(const auto& a, const auto& b) const {
      return a.first != b.first ? a.first < b.first : ActorView::Less()(a.second, b.second);
    }
  };
  struct Step {
    StepNote note;
    LazyChecksum checksum;  // Write() puts it into `note`.
    Payload params;
    ActorView caller, callee;
    HeldLetter* entry = nullptr;
    bool cut = false;                 // By a failover, and the repeated run has not come to it yet.
    bool left_out = false;            // So far, by the execution after the one that has made it.
    std::optional<size_t> unwritten;  // Its index in unwritten_.

    bool MayBeMadeAnew() const { return note.undone || note.query; }
    bool HasPassingError() const;
    bool HasFailedForGood() const;
    bool IsDue(absl::Time time) const {
      return !unwritten && entry != nullptr && entry->deadline <= time;
    }
  };
  struct Run {
    RecycledMap<Name, Step, ByName> steps;
    size_t bytes = 0;  // Of the outcomes.
    uint32_t heard = 0;
    absl::Time rests_since = absl::InfiniteFuture();  // While it waits for another attempt.
    uint32_t last_kept_read = 0;                      // Its place. Is set by Prune().
    uint32_t own_failures = 0;                        // Attempts that nothing has hindered.
    bool has_slept = false;
    bool shares_waits = false;
    bool replays = false;  // It is in replayers_.

    bool HasRoomFor(const Payload& results) const;
    bool HasRoomForQuery(const Payload& outcome, bool to_other_actor = true) const;
  };
  using Runs = RecycledMap<Name, Run, ByName>;
  struct Wait {
    Ask ask;
    absl::Time since;
    ShardId to = 0;
    size_t pair = 0;  // Its key in pairs_.
    Fulfiller<Payload> fulfiller = {};
    uint64_t lineage = 0;
    bool may_ask_again = false;  // The letter is of an earlier attempt, or for a lost shard.
  };
  using OpenCalls = RecycledMultimap<Id128, Wait>;
  struct Heard {
    Id128 run;
    Fulfiller<Payload> fulfiller;
    CallOutcome outcome;
    bool only_wakes = false;  // It is no outcome, but gives the turn to one in held_.
  };
  // Replayed outcomes by their place in the journal, and then new ones.
  using HeardQueue = RecycledMultimap<uint32_t, Heard>;

  static Step& StepOf(Runs::value_type& run, Name name);
  static Letter EntryOf(const Step& step);
  Step& Insert(const Letter& entry);
  std::pair<Run*, Step*> Find(ActorView actor, Id128 run, Id128 step,
                              ActorView callee);  // Or nulls.
  std::pair<Run*, Step*> FindByOwnId(ActorView actor, Id128 run, Id128 step);
  Step& Record(Runs::value_type& run, const StepKey& key, Ending outcome, Payload params);
  void Enlist(Step& step);
  void NoteChange(Step& step);
  bool Repeat(Step& step, Wait& wait);
  void GiveUp(absl::Time now, Wait&& wait, bool lost);
  void Drop(Run& run, Step& step);
  void SetReplays(Runs::value_type& run, bool replays);
  void Forget(Runs::iterator run);
  void ReportLeftOut(const Runs::value_type& run);
  enum class Keep : uint8_t {
    kEffects,
    kOrder,
    kReads,
    kFailures
  };  // Each includes those before it.
  void Prune(Runs::iterator run, Keep keep);
  void Begin(Wait&& wait);
  std::optional<kj::Exception> WhyNotSent(const Wait& wait, size_t steps) const;
  void Await(Id128 letter, Wait&& wait);
  Wait Take(OpenCalls::iterator wait);
  void AskAgain(Wait&& wait);
  void Replay(uint32_t place, Heard&& heard);
  void HandOut(Heard&& heard, uint32_t place = UINT32_MAX);
  static Heard EndOf(Wait& wait, CallOutcome&& outcome) {
    return {wait.ask.run.value_or(Id128()), kj::mv(wait.fulfiller), std::move(outcome)};
  }
  bool ComesAtOnce(const StepNote& query) const;
  void Wake(Id128 run);
  HeardQueue::node_type PassThroughHeld(HeardQueue::node_type next);
  void SettleNext();
  void LookAt(absl::Time time);
  void EndLateWaits(absl::Time now);
  void ExpireRuns(absl::Time now);

  Host& host_;
  ChannelLog& log_;
  Owner& owner_;
  Runs runs_;
  std::multiset<ActorId> replayers_;
  std::vector<Step*> unwritten_;  // Null for those that are gone.
  size_t unwritten_bytes_ = 0;
  OpenCalls waits_;                    // By the id of the letter.
  RecycledMap<size_t, size_t> pairs_;  // Counts them by a hash of caller and callee.
  size_t waiting_bytes_ = 0;
  HeardQueue heard_;
  std::multimap<Id128, Pause*> pauses_;  // By run.
  std::map<Id128, HeardQueue> held_;     // By run, since one of its pauses. None is empty.
  absl::Time next_look_ = absl::InfiniteFuture();
  absl::Time next_expiry_ = absl::InfinitePast();
  Deferred settle_next_{[this] { SettleNext(); }};
};

// While this object lives, the run hears no outcome (C15). It may outlive the journals.
class Journals::Pause {
 public:
  Pause(Journals& journals, Id128 run)
      : journals_(&journals), entry_(journals.pauses_.emplace(run, this)) {}
  ~Pause();
  KJ_DISALLOW_COPY(Pause);

 private:
  friend Journals;
  Journals* journals_;  // Null once they are gone.
  const decltype(pauses_)::iterator entry_;
};

}  // namespace troupe
