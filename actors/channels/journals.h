// Journals: the calls for which the actors of one shard wait, and what they have heard. A method
// that runs again gets its answers from here, and sends nothing twice (docs/channels.md C9 to C14).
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

  const ActorId& caller() const { return std::get<ActorCall>(header.id).caller; }
};

// Names a step that has no letter.
struct StepKey {
  Id128 run;
  Id128 step;
  ActorId callee;
  LazyChecksum checksum;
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
  void NoteDirect(const ActorId& actor, const StepKey& key, const Payload& results);  // C12
  // A *query* is a call that may be made again, such as a read (C14). Recall() returns null if it
  // must.
  enum class Came : uint8_t { kInOrder, kAtOnce };
  void NoteQuery(const ActorId& actor, const StepKey& key, const CallOutcome& outcome,
                 Came came = Came::kInOrder);
  kj::Maybe<kj::Promise<Payload>> Recall(const ActorId& actor, const StepKey& key);
  // Returns the value that an earlier execution has chosen, or else notes and returns `fresh`.
  uint64_t Choose(const ActorId& actor, Id128 run, Id128 step, uint64_t fresh);
  // See CallScope::RecallOrNote(). Does nothing unless the run goes on, and has a journal.
  std::optional<bool> RecallOrNote(const ActorId& actor, Id128 run, Id128 step, bool choice);
  // Returns an outcome that was just noted, after those that were heard before it.
  kj::Promise<Payload> InOrder(CallOutcome&& outcome);
  bool hands_out() const { return !heard_.empty(); }  // Such outcomes wait.
  // Forgets the steps of the run. Their open calls are still answered.
  void Forget(const ActorId& actor, Id128 run);
  // The run has failed, and will be attempted again. Its calls without effect are then made anew.
  void Suspend(const ActorId& actor, Id128 run);
  void ForgetUndone(const ActorId& actor, Id128 run);    // Likewise, but the run goes on.
  void ForgetIfUndone(const ActorId& actor, Id128 run);  // If none of its steps has an effect.
  void NoteUndone(const ActorId& actor, Id128 run, Id128 step);  // The call has no effect any more.
  bool MayHaveCutRun(const ActorId& actor) const { return cut_.contains(actor); }  // By a failover.
  // Returns true if a repeated run has yet to come to an open call to `callee`.
  bool IsCatchingUp(const ActorId& actor, Id128 run, const ActorId& callee) const;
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
    std::optional<size_t> unwritten;  // Its index in unwritten_.

    bool IsDue(absl::Time time) const {
      return !unwritten && entry != nullptr && entry->deadline <= time;
    }
  };
  struct Run {
    RecycledMap<Name, Step, ByName> steps;
    size_t bytes = 0;  // Of the outcomes.
    uint32_t heard = 0;
    absl::Time rests_since = absl::InfiniteFuture();  // While it waits for another attempt.

    bool HasRoomFor(const Payload& results) const;
    bool HasRoomForQuery(const Payload& outcome) const;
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

  static Step& StepOf(Runs::value_type& run, Name name);
  static Letter EntryOf(const Step& step);
  Step& Insert(const Letter& entry);
  std::pair<Run*, Step*> Find(ActorView actor, Id128 run, Id128 step,
                              ActorView callee);  // Or nulls.
  Step& Record(Runs::value_type& run, const StepKey& key, Ending outcome, Payload params);
  void Enlist(Step& step);
  void NoteChange(Step& step);
  bool Repeat(Step& step, Wait& wait);
  void GiveUp(absl::Time now, Wait&& wait, bool lost);
  void Drop(Run& run, Step& step);
  void Begin(Wait&& wait);
  std::optional<kj::Exception> WhyNotSent(const Wait& wait, size_t steps) const;
  void Await(Id128 letter, Wait&& wait);
  Wait Take(OpenCalls::iterator wait);
  void AskAgain(Wait&& wait);
  void Replay(uint32_t heard, Fulfiller<Payload> fulfiller, CallOutcome&& outcome);
  void HandOut(Fulfiller<Payload> fulfiller, CallOutcome&& outcome, uint32_t place = UINT32_MAX);
  void SettleNext();
  void LookAt(absl::Time time);
  void EndLateWaits(absl::Time now);
  void ExpireRuns(absl::Time now);

  Host& host_;
  ChannelLog& log_;
  Owner& owner_;
  Runs runs_;
  std::set<ActorId> cut_;
  std::vector<Step*> unwritten_;  // Null for those that are gone.
  size_t unwritten_bytes_ = 0;
  OpenCalls waits_;                    // By the id of the letter.
  RecycledMap<size_t, size_t> pairs_;  // Counts them by a hash of caller and callee.
  size_t waiting_bytes_ = 0;
  // Replayed outcomes by their place in the journal, and then new ones.
  RecycledMultimap<uint32_t, std::pair<Fulfiller<Payload>, CallOutcome>> heard_;
  bool replaying_ = false;
  absl::Time next_look_ = absl::InfiniteFuture();
  absl::Time next_expiry_ = absl::InfinitePast();
  Deferred settle_next_{[this] { SettleNext(); }};
};

}  // namespace troupe
