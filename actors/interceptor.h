// Interceptor: code that runs before and after the calls to a node's actors. It can look at calls,
// refuse them, and add to their metadata.
//
//   class Audit final : public troupe::Interceptor {
//     void Before(troupe::CallInfo& call) override { ... throw to refuse the call ... }
//     void After(const troupe::CallInfo& call, const troupe::CallResult& result) override { ... }
//   };
//   return troupe::Main(argc, argv).Intercept(std::make_shared<Audit>()).Host<...>().Run();
//
// All allowed calls (authorizer.h) to actors and pools are intercepted. There are three exceptions:
// calls to observers and children, calls of the framework itself (such as `troupe resume`), and
// retried calls that get a stored answer. If a node dies while an actor runs a call
// and has already called other actors, another node runs the call again. That node does not call
// Before() again, but uses the metadata that Before() has set on the first node.
//
// Interceptors also see each part of a query and each lookup in an index (modules/queries), as a
// call of the method "Account.$list" with a key that means nothing. An erasure is a call of
// "Account.$erase", and a patch of the state one of "Account.$patch".
//
// Threads: both methods run on the event loop of the actor's worker, and must not block. Several
// event loops may use the same interceptor at once. If there are several interceptors, the one that
// was registered first is the outermost: its Before() runs first, and its After() runs last.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/exception.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/runtime/random.h"

namespace troupe {

struct CallInfo {
  ActorId actor;
  std::string type;          // For example "Account".
  std::string method;        // For example "Account.deposit".
  std::string node;          // The node that is to run the call.
  CallMetadata received;     // The metadata that the caller sent.
  CallMetadata metadata;     // Sent with the calls that the method makes. Before() may change it.
  bool by_actor = false;     // True if an actor makes the call, false if a client does.
  ActorId caller;            // The calling actor. Its type is 0 if it is not known.
  absl::Duration time_left;  // Time left until the call's deadline.
  absl::Time arrived;        // Wall-clock time of the arrival.
  Random* random = nullptr;  // Source of random numbers. In a simulation, the seed decides them.
};

struct CallResult {
  const kj::Exception* error = nullptr;  // The error that the caller gets, or null.
  bool moved = false;     // True: the call did not run here. Its caller sends it to another node.
  absl::Duration queued;  // Time until the call began to run, or ended without running.
  absl::Duration ran;     // Time for which the call ran.
  absl::Duration held;  // Time from the end of the run until the in-sync replicas had the changes.
};

class Interceptor {
 public:
  virtual ~Interceptor() = default;
  // Called when a call has arrived, before the call waits in the mailbox. Throw an exception to
  // refuse the call: the caller gets the exception, nothing runs, and nothing is stored.
  virtual void Before(CallInfo&) {}
  // Called when the call is answered, once for each Before() that did not throw.
  virtual void After(const CallInfo&, const CallResult&) {}
};

using Interceptors = std::vector<std::shared_ptr<Interceptor>>;

}  // namespace troupe
