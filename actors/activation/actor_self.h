// ActorSelf: the identity of an activation's actor, and references to objects that all parts of the
// activation use.
//
// Used on one event loop only. Outlives these parts.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/activation_shard.h"
#include "troupe/actors/activation/direct_call.h"
#include "troupe/actors/activation/supervisor.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/channels/journal.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ActorParts;

// What the members of an activation can ask of the Activation itself, which runs the turns.
class ActorTurns : public Journal::Execution {
 public:
  // Starts the turns that may start now.
  virtual void RunReady() = 0;
  // Makes the shard call Activation::Look(), which checks deadlines, within 30 ms.
  virtual void KeepLooking() = 0;
  virtual absl::Time LastUse() const = 0;       // By the wall clock.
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
  kj::TaskSet& tasks;  // Destroyed before the other parts of the activation, which its tasks use.
  ActivationWorker& worker = shard.worker();
  CallTimes& times = worker.TimesOf(type.id);
  const UserCode code = CodeOfActor(host, type, id.key);
  const uint64_t key_hash = code.owner().hash;  // Tells its calls from those of other actors.

  // True if the activation has ended, or if this replica of the shard serves no more calls.
  bool stopped = false;
  bool used = true;  // The actor has had work since the last regular check (Look()).

  std::unique_ptr<Supervisor> supervisor = nullptr;  // Null while there is no failure to remember.
  ActorParts* parts = nullptr;                       // Null while the actor uses no module.

  absl::Time Now() const { return host.clock().Now(); }

  bool suspended() const { return supervisor && supervisor->suspended(Now()); }

  std::string Name() const;  // "Counter/alice"
  const MethodInfo& InfoOf(const InboundCall& call) const {
    return call.method != nullptr ? *call.method : FindMethod(call.header());
  }
  const MethodInfo& FindMethod(const CallHeader& call) const;
  kj::Own<InboundCall>& OrdinaryOf(DirectCall& call) const;  // Makes it if necessary.
  void End(DirectCall& call, CallOutcome&& results) const;   // For one that has stayed direct.
  bool IsRead(const InboundCall& call) const;
  UserCode CodeFor(const InboundCall& call) const {
    return code.For(OccasionOf(call.header(), InfoOf(call)));
  }
  UserCode CodeFor(const char* place) const { return code.For({place}); }
  std::string Describe(const DirectCall& call) const { return call.method.name + " on " + Name(); }
  std::string Describe(const InboundCall& call) const;  // "Counter.add on Counter/alice"

  // Calls `end` with the error of `running`, or with null, unless the result is dropped first.
  Continuation WhenOver(kj::Promise<void> running, auto end) const {
    return {kj::mv(running), [this, end](kj::Maybe<kj::Exception>&& failure) {
              try {
                end(kj::mv(failure));
              } catch (...) {
                OnBug(internal::CaughtException());
              }
            }};
  }
  // Logs an unexpected error in the framework itself.
  void OnBug(kj::Exception&& exception) const;
};

}  // namespace troupe
