// ActorSelf: the identity of an activation's actor, and the references and flags that all members
// of the activation use.
//
// Used on one event loop only. Outlives these members.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/activation_shard.h"
#include "troupe/actors/activation/supervisor.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/channels/dead_letters.h"
#include "troupe/actors/channels/journal.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/rows.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ActorParts;
class Holder;

// What the members of an activation can ask of the Activation itself, which runs the turns.
class ActorTurns : public Journal::Execution {
 public:
  // Starts the turns that may start now.
  virtual void RunReady() = 0;
  // Makes the shard call Activation::Look(), which checks deadlines, within 30 ms.
  virtual void KeepLooking() = 0;
  virtual const InboundCall* CallOfRead() = 0;  // See ReadTurns::Current().
  virtual CallMetadata MetadataOfCall() = 0;    // See ActorContext::Metadata().
  virtual ActorParts& Parts() = 0;              // Makes ActorSelf::parts if it is null.

 protected:
  ~ActorTurns() = default;
};

struct ActorSelf {
  Host& host;
  ActivationShard& shard;
  const ActorId id;
  const ActorType& type;
  ActorTurns& turns;
  Router::Caller& caller;
  kj::TaskSet& tasks;  // Destroyed before the activation's other members, which its tasks use.
  ActivationWorker& worker = shard.worker;
  CallTimes& times = worker.TimesOf(type.id);
  const UserCode code = CodeOfActor(host, type, id.key);
  const uint64_t key_hash = code.owner().hash;  // A hash of the actor's type and key.

  // True if the activation has ended, or if this replica of the shard serves no more calls.
  bool stopped = false;
  bool used = true;  // The actor has had work since the last Activation::Look().
  absl::Time active_at = host.clock().Now();  // When the actor was last found to have work.

  std::unique_ptr<Supervisor> supervisor = nullptr;  // Null while there is no failure to remember.
  ActorParts* parts = nullptr;                       // Null while the actor uses no module.

  absl::Time Now() const { return host.clock().Now(); }

  // Returns when the actor last had work, by the cluster's time. Expiry goes by this (P6.31).
  absl::Time LastUse() const;

  bool suspended() const { return supervisor && supervisor->suspended(Now()); }
  bool unfit() const;  // True if this program cannot read the actor's data (ActorParts::unfit()).
  Holder* holder() const;  // The part that decides about the actor's savepoint, or null.
  // Returns the error for a call that must not run, because of a bug in the cluster map (P8.4).
  std::optional<kj::Exception> WhyQuarantined(const InboundCall& call) const;

  std::string Name() const;                        // "Counter/alice"
  const char* NameOfPartTurn(TableId part) const;  // "a reminder"
  const MethodInfo& InfoOf(const InboundCall& call) const {
    return call.method != nullptr ? *call.method : FindMethod(call.header());
  }
  const MethodInfo& FindMethod(const CallHeader& call) const;
  // Returns true if the call runs as a read. With a claim, even a $readOnly method does not,
  // because it takes a lock.
  bool IsRead(const InboundCall& call) const {
    return call.header().claim == nullptr && InfoOf(call).read_only;
  }
  // Return the note that says whose code runs, so that a crash can be blamed on it (P8.1).
  UserCode CodeFor(const InboundCall& call) const {
    return code.For(OccasionOf(call.header(), InfoOf(call)));
  }
  UserCode CodeFor(const char* place) const { return code.For({place}); }
  std::string Describe(const InboundCall& call) const;  // "Counter.add on Counter/alice"

  // When `running` has ended, calls `end` with its error or with null. Dropping the result cancels
  // both.
  Continuation WhenOver(kj::Promise<void> running, auto end) const {
    return {kj::mv(running), [this, end](kj::Maybe<kj::Exception>&& failure) {
              try {
                end(kj::mv(failure));
              } catch (...) {
                OnBug(internal::CaughtException());
              }
            }};
  }
  void KeepDeadLetter(DeadLetter dead) const;  // The shard sets its id and its time.
  // Logs an unexpected error in the framework itself.
  void OnBug(kj::Exception&& exception) const;
};

}  // namespace troupe
