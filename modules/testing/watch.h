// Watch: what a test harness knows about the actors on its nodes, and the faults that the harness
// causes. The harness wraps each actor in a WatchedActor, and all of them share one Watch.
//
// Single-threaded, like the simulation.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "capnp/schema.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/registry.h"
#include "troupe/fetch/web_request.h"
#include "troupe/testing/call_faults.h"
#include "troupe/testing/fake_actor.h"
#include "troupe/testing/fake_provider.h"
#include "troupe/testing/turn_log.h"
#include "troupe/testing/version.h"

namespace troupe::testing {

// Says when the harness replaces an actor's object by a new one that is loaded from what Save()
// wrote. The new object lacks whatever Save() forgot, so a test notices such errors.
enum class Renewal : uint8_t {
  // The actor gets a new object after each method, timer, reminder or notice that succeeds and may
  // change something, unless a timer of the old object is running.
  kAfterEachTurn,
  // The actor gets a new object only when it would get one in production: after idle time, after a
  // failure, or when the actor's node has died.
  kAsInProduction,
};

// Throws if the interface does not have the method. The error message lists the methods of the
// interface.
void RequireMethod(capnp::InterfaceSchema schema, const std::string& actor,
                   std::string_view method);

class Probe;
class WatchedActor;

struct Watch {
  // An actor class, in one version of the program.
  struct Type : internal::HostedClass {
    std::string name;                   // For example "Counter".
    const ActorType* hosted = nullptr;  // In a registry of the harness.
  };
  // What answers an actor's calls in place of the real actor: either an object that the test owns,
  // or a FakeActor.
  struct StandIn {
    ActorBase* object = nullptr;
    std::unique_ptr<FakeActor> fake;
  };

  explicit Watch(Renewal renewal) : renewal(renewal) {}
  const ActorType* Find(uint64_t type) const;  // Null if no version of the program hosts it.
  // Returns a name such as "Counter/visits".
  std::string NameOf(const ActorId& actor) const;
  // Returns the error message, but with the names of actor types instead of their ids, and with a
  // hint on how to correct the test.
  std::string Readable(const kj::Exception& exception) const;

  const Renewal renewal;
  std::map<uint64_t, Type> types;  // The first class of each interface.
  std::list<Type> later_classes;   // Those that updates have brought.
  std::map<ActorId, StandIn> stand_ins;
  std::set<WatchedActor*> objects;  // The objects that exist now.
  // Actors in which a timer, a reminder or another function without a caller has failed. Normally
  // the harness replaces an actor's object after each call, to test Save() and Load(). It skips
  // these actors, because a new object would know nothing of the failure.
  std::set<ActorId> failed;
  std::set<ActorId> reported;        // Actors whose state has caused a report.
  std::set<ActorId> with_workflows;  // Actors that have run a workflow.
  TurnLog log;
  CallFaults faults;
  uint64_t objects_made = 0;
  Probe* probe = nullptr;                           // Only a Fuzzer has one.
  std::function<WebAnswer(const WebRequest&)> web;  // See Harness::FakeWeb().
  std::optional<FakeProvider> provider;             // If set, `web` does the work behind it.

  // ---- Set by the harness
  std::function<absl::Time()> now;
  // Runs a function after a delay, between two simulated events.
  std::function<void(absl::Duration, kj::Function<void()>)> after;
  std::function<void(const ActorId&)> cut_callers;
  std::function<void(const ActorId&)> kill_node;
  std::function<void(const std::string&)> report;  // Makes the test fail with this text.
};

}  // namespace troupe::testing
