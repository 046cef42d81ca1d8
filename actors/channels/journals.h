// Journals: the calls for which the actors of one shard wait, and what they have heard. A method
// that runs again gets its answers from here, and sends nothing twice (docs/channels.md C9 to C13).
//
// Used on one event loop only. A *run* is one execution of a method, through all failovers and
// attempts, and each of its calls is a *step*. The copies get a step only if its run still waits
// when a batch is made.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

inline constexpr Id128 kRunOfResume = {};

struct Ask {
  CallHeader header;  // Its id is an ActorCall.
  Payload params;
  absl::Time deadline;
  std::optional<Id128> run = std::nullopt;  // Nothing if the calling code never runs again.
  Id128 step = {};                          // Names the call within its run, with the callee.
  uint64_t checksum = 0;                    // Of the method and the arguments.

  const ActorId& caller() const { return std::get<ActorCall>(header.id).caller; }
};

class Journals {
 public:
  class Owner {
   public:
    virtual const ClusterState& map() const = 0;
    virtual void MarkDirty() = 0;  // Asks for a batch.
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

  kj::Promise<Payload> Call(Ask&& ask);  // Ends as CallOrigin::Call() does.
  // Forgets the steps from `first` to `last`. Their open calls are still answered.
  void Forget(const ActorId& actor, Id128 run, Id128 first = {}, Id128 last = {~0ul, ~0ul});
  // The run has failed, and will be attempted again. Its calls without effect are then made anew.
  void Suspend(const ActorId& actor, Id128 run);
  void NoteUndone(const ActorId& actor, Id128 run, Id128 step);  // The call has no effect any more.
  bool Waits(const ActorId& caller, const ActorId& callee) const;  // May rarely err towards true.

  // What the actor's Resume() has heard, for a backup. Import() throws FAILED for malformed bytes.
  std::string Export(const ActorId& actor) const;
  void Import(const ActorId& actor, std::string_view bytes);

  // ---- For the shard

  void Hear(ActorView caller, ActorView callee, const StepNote& answer, Payload params);
  void Write();  // Adds the new steps to the log.
  size_t unwritten_bytes() const { return unwritten_bytes_; }
  void OnMap(absl::Time now);
  absl::Time Tick(absl::Time now);  // Returns when it must be called again for a deadline.

 private:
  using Name = std::pair<Id128, ActorId>;  // Of a run with its actor, or a step with its callee.
  struct Step {
    StepNote note;
    Payload params;
    ActorView caller, callee;
    HeldLetter* entry = nullptr;
    std::optional<size_t> unwritten;  // Its index in unwritten_.
  };
  struct Run {
    std::map<Name, Step> steps;
    size_t bytes = 0;  // Of the outcomes.
    uint32_t heard = 0;
    absl::Time expires = absl::InfiniteFuture();  // Unless the run goes on.
  };
  using Runs = std::map<Name, Run>;
  using Fulfiller = kj::Own<kj::PromiseFulfiller<Payload>>;
  struct Wait {
    Ask ask;
    Fulfiller fulfiller;
    absl::Time since;
    ShardId to = 0;
    uint64_t lineage = 0;
    bool may_ask_again = false;  // The letter is of an earlier attempt, or for a lost shard.
  };
  using OpenCalls = std::multimap<Id128, Wait>;

  static Step& StepOf(Runs::value_type& run, Name name);
  static Letter EntryOf(const Step& step);
  Step& Insert(const Letter& entry);
  void NoteChange(Step& step);
  void Drop(Run& run, Step& step);
  void Begin(Wait&& wait);
  std::optional<kj::Exception> WhyNotSent(const Wait& wait, size_t steps) const;
  void Await(Id128 letter, Wait&& wait);
  Wait Take(OpenCalls::iterator wait);
  void AskAgain(Wait&& wait);
  void Replay(uint32_t heard, Fulfiller fulfiller, CallOutcome&& outcome);
  void ReplayNext();
  void LookAt(absl::Time time);
  void EndLateWaits(absl::Time now);

  Host& host_;
  ChannelLog& log_;
  Owner& owner_;
  Runs runs_;
  std::vector<Step*> unwritten_;  // Null for those that are gone.
  size_t unwritten_bytes_ = 0;
  OpenCalls waits_;                            // By the id of the letter.
  absl::flat_hash_map<size_t, size_t> pairs_;  // Counts them by a hash of caller and callee.
  size_t waiting_bytes_ = 0;
  std::multimap<uint32_t, std::pair<Fulfiller, CallOutcome>> replays_;
  bool replaying_ = false;
  absl::Time next_look_ = absl::InfiniteFuture();
  absl::Time next_expiry_ = absl::InfinitePast();
  Tasks tasks_;
};

}  // namespace troupe
