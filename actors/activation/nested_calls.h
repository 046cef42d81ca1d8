// NestedCalls: runs calls of $reentrant methods that have come back to an actor while one of its
// turns waits for them. Such a call runs within that turn (docs/protocol.md P6.17).
//
// Used on one event loop only. A NestedCalls object belongs to one turn. Nested calls of the turn
// run one after the other. If a nested call makes a call that comes back to the actor, this call
// runs within the nested one. The changes of a nested call are saved when it ends.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_object.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/call_answers.h"
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/activation/kept_state.h"

namespace troupe {

class NestedCalls {
 public:
  // References to other parts of the activation, which outlive this object.
  struct Parts {
    ActorSelf& self;
    KeptState& kept;
    CallAnswers& calls;
    CallOrigins& origins;
    ActorObject& object;
  };
  explicit NestedCalls(const Parts& parts) : parts_(parts) {}
  KJ_DISALLOW_COPY(NestedCalls);

  // Each call carries a list of the turns and nested calls that wait for its answer. `link` is an
  // entry of such a list. Returns true if `link` names this turn or a call within this turn. If it
  // returns false, `link` names a turn that a failover has interrupted, and the call that carries
  // `link` must run as a separate turn.
  bool Contains(const ChainLink& link) const;

  // Queues a call that a method of this turn waits for. Run() starts the call as soon as no other
  // nested call runs within that method.
  void Add(kj::Own<InboundCall> call);
  void Run();
  // Run() starts no call that is held. ReleaseOldest() calls Run().
  void HoldNewest() { ++held_; }
  void ReleaseOldest();
  size_t waiting() const { return waiting_.size(); }
  bool empty() const { return runs_.empty(); }
  bool used() const { return !named_.empty(); }

  // Called when the turn's own method has ended. Calls `end` when all nested calls have ended, too.
  void RunAtEnd(kj::Function<void()> end) { end_ = kj::mv(end); }
  // Returns the error with which the turn must fail, because a nested call has changed the actor
  // and then failed. Returns null if there is no such call.
  const kj::Maybe<kj::Exception>& spoiled() const { return spoiled_; }

  // Called by Persist(). Records that the running nested calls have begun, because some of their
  // changes are now saved.
  void StoreInterrupted();
  // Answers nested calls whose deadline has passed. `running` returns the name of the turn, for
  // errors.
  void CheckDeadlines(absl::Time now, const std::function<std::string()>& running);
  // Called when the turn has reached its time limit. No more nested calls begin, and those that run
  // fail with `why`.
  void CutShort(const kj::Exception& why);
  // Called when the turn has ended. Returns the calls that still wait.
  using Queue = RecycledList<kj::Own<InboundCall>>;
  Queue Close();
  // Drops all calls. Their callers send the calls again, to another copy of the shard.
  void Abandon();

 private:
  struct NestedRun {
    kj::Own<InboundCall> call;
    kj::Own<MethodContext> context;
    TurnFrame frame;
    KeptState::Snapshot before;
    // State before the call. nullopt if it could not be encoded.
    std::optional<std::string> state_before;
    bool over = false;
    kj::Maybe<kj::Exception> failure;  // The error with which the call has ended.
    Continuation running = {};
  };
  TurnFrame& Innermost() const;
  bool MayStart(const InboundCall& call) const;
  void Start(kj::Own<InboundCall> call);
  void EndThoseOver();
  void End(NestedRun& run);
  void Keep(NestedRun& run, kj::Maybe<kj::Exception>& failure, CallOutcome& outcome,
            const InboundCall& call);
  bool HasChanged(const NestedRun& run) const;

  const Parts parts_;
  std::vector<std::unique_ptr<NestedRun>> runs_;  // The calls that run now, the innermost last.
  Queue waiting_;
  size_t held_ = 0;           // So many of the last ones.
  std::set<uint64_t> named_;  // The turns and runs for which a call has ever come.

  bool cut_ = false;
  bool closed_ = false;
  kj::Maybe<kj::Function<void()>> end_;
  kj::Maybe<kj::Exception> spoiled_;
};

// Answers a call that still runs at its deadline. A letter keeps its real answer for the journal.
void SayStillRunning(const ActorSelf& self, InboundCall& call);

// Returns the error for a call that would never be answered: the actor's running turn waits for
// this call, and the call would have to wait for the end of this turn.
kj::Exception CallCycle(const ActorSelf& self, const InboundCall& call);

}  // namespace troupe
