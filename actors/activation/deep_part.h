// DeepPart: an ActorPart that exchanges calls with the parts of other actors. Holder: one that can
// also undo the actor's calls after they have succeeded. ShardPart: what such a module keeps for a
// whole shard.
// Only troupe's own modules can have such parts, because these need the internals of the activation
// (ActorParts). Used on one event loop only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "troupe/actors/actor_part.h"
#include "troupe/actors/calls/call.h"

namespace troupe {

enum class ActorEnd : uint8_t { kStopped, kSuspended };

class DeepPart : public ActorPart {
 public:
  DeepPart* deep() final { return this; }

  // Runs a call of one of the module's methods (calls/part_method.h), between turns and without the
  // actor's object. Rows that it writes are committed, and the answer waits for the replicas.
  // The module has entered the method (framework_methods.h), which must be kRecorded or kUrgent.
  virtual Payload Handle(InboundCall& call) = 0;

  // Returns the bits of the labels that the actor has now (Module::labels()). Like NextWake(), it
  // is asked whenever rows have changed, so it must be cheap, and follow from the rows alone.
  virtual uint32_t labels() const { return 0; }

  virtual void BetweenTurns() {}
  virtual bool busy() const { return false; }  // Keeps the activation, unless its shard moves.
  virtual void OnEnd(ActorEnd, const std::string& /*why*/) {}  // Called between turns.

  // Called just before a call of one of the actor's own methods would run, if
  // MethodInfo::screened_by names this part. No changing turn is running then.
  enum class Screening : uint8_t {
    kRun,
    kWakeFirst,  // The part has work due that must come first. It then sees the call again.
    kTaken,      // The part has answered the call, or holds it and will put it into the mailbox.
  };
  virtual Screening Screen(kj::Own<InboundCall>&) { return Screening::kRun; }
  // Drops the calls that the part holds, so that their callers send them to the next activation.
  virtual void OnStop() {}
};

class Holder : public DeepPart {
 public:
  // Returns true if it has answered the call. It does so for a call with a claim of this module
  // that may neither run nor wait, and for an urgent call that need not wait for the running turn.
  virtual bool Refuses(kj::Own<InboundCall>& call) = 0;
  // Called when the turn of a call with a claim begins. Must take a savepoint if the actor has
  // none.
  virtual void OnTurn(const Claim& claim) = 0;
  virtual Payload Wrap(const CallOutcome& outcome) = 0;  // Returns the answer to the call.
  // Answers a call with the savepoint's claim that cannot run, because the actor needs a new
  // object, whose OnActivate() would see tentative changes.
  virtual void RefuseWithoutObject(kj::Own<InboundCall> call) = 0;

  // These are called only while the actor has a savepoint of this module.
  virtual void Look(absl::Time now) = 0;
  virtual absl::Time NextLook() const = 0;
  virtual void EndSoon() = 0;                // An operator wants the decision now.
  virtual std::string WhoHolds() const = 0;  // For errors. Begins with "; ".
  // Return the errors for a tentative turn that uses the function `called`, or calls an actor.
  virtual kj::Exception Forbid(std::string_view called) const = 0;
  virtual kj::Exception ForbidCall(const ActorId& callee) const = 0;
};

class ShardPart {
 public:
  virtual ~ShardPart() = default;
  virtual void OnMap() = 0;  // Also called once at the start.
  // Gets the calls of the methods below 256 that the module has entered (framework_methods.h), and
  // takes them by emptying the argument. The part is destroyed when its shard stops serving, which
  // sends the calls that it holds back to their callers.
  virtual void OnShardCall(kj::Own<InboundCall>&) {}
};

// The ShardPart of the module that serves kWaitMethod (calls/wait_method.h). It ends when its shard
// stops serving, and the calls that it holds then go back to their callers.
class WaitingPart : public ShardPart {
 public:
  virtual void Take(kj::Own<InboundCall> call) = 0;  // Nobody has judged its caller yet.
};

}  // namespace troupe
