// ModuleContext: what a module can do in the name of an actor, beyond what the actor's own code
// can.
//
//   ActorAccess& actor = ModuleContext::Of(context).Access("SetReminder()");
//
// Used on the actor's event loop, as long as the actor's object exists. Errors are thrown as
// troupe::Error. The parameter `called` names the module's function that the actor has called, so
// that an error can say what was not allowed.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/call_scope.h"
#include "troupe/actors/node_extension.h"
#include "troupe/rpc/payload.h"

namespace troupe {

class ActorAccess;  // Defined in actor_part.h.
class Host;         // Defined in runtime/host.h.
class ParentSide;

// What a method's journal must know about a request to a service outside the cluster
// (docs/channels.md R5).
struct OutsideRequest {
  // Such as "POST https://pay.example/charges". Requests are counted for each target, and operators
  // see it, so it must have no secrets.
  std::string target;
  Payload content;  // A replay must send this again unchanged. Only its checksum is stored.
  bool has_effect = true;
};

// Whether an earlier execution of the method has begun a request that is an effect.
struct SentBefore {
  bool is_known = true;                         // False in code that has no journal.
  std::optional<absl::Time> at = std::nullopt;  // If so, when the first one has, or a bit earlier.
};
using SendRequest = kj::Function<kj::Promise<Payload>(SentBefore)>;

// Make and read a payload that has nothing but bytes, for the content and the answer of a request.
// The result of UnpackBytes() borrows from `packed`.
Payload PackBytes(std::string_view bytes);
std::string_view UnpackBytes(const Payload& packed);

class ModuleContext : public ActorContext {
 public:
  // A module's function takes a const context if $readOnly methods may call it.
  static ModuleContext& Of(const ActorContext& context) {
    return static_cast<ModuleContext&>(context.self());
  }

  // Returns the actor's rows and parts. Throws FAILED in pools and children, which have none.
  virtual ActorAccess& Access(std::string_view called) = 0;

  // ---- Calls

  kj::Own<CallOrigin> Origin() override = 0;        // Sends the calls of the refs from Get().
  kj::Own<CallOrigin> OneWayOrigin() override = 0;  // Sends the calls of Tell().
  // Begins a group of calls of this turn. Throws FAILED where no effect is allowed.
  virtual kj::Own<CallScope> BeginScope(std::string_view called) = 0;

  // ---- Effects outside the cluster, such as HTTP requests

  // Returns an id for the next request to `target`, by which the service can recognise a retry. A
  // replay of the method gets the same id. Returns nullopt if this turn has no such ids.
  virtual std::optional<Id128> TakeEffectId(const std::string& target) = 0;
  struct Effect {
    // Resolves once the replicas have all changes on which the effect may depend.
    kj::Promise<void> may_begin = kj::READY_NOW;
    // True if the module should keep retrying. No client waits for the method, and giving up would
    // leave it half done.
    bool should_persist = false;
  };
  // Call this before a request that changes something. Throws FAILED where no effect is allowed.
  virtual Effect BeginEffect(std::string_view called) = 0;
  // Calls `send`, records its outcome in the journal, and ends with that outcome. A replay gets the
  // recorded outcome without a call of `send`, if the request had ended. `send` may be called
  // later, but not after the method has ended.
  virtual kj::Promise<Payload> Request(const OutsideRequest& request, SendRequest send) = 0;

  // ---- The node

  struct NodeParts {
    Host& host;                        // The actor's event loop.
    const NodeExtensions* extensions;  // Null in children.

    // Returns the node's extension of this class, or null.
    template <typename Extension>
    Extension* Find() const {
      for (size_t i = 0; extensions != nullptr && i < extensions->size(); ++i) {
        if (auto* found = dynamic_cast<Extension*>((*extensions)[i].get())) return found;
      }
      return nullptr;
    }
  };
  virtual NodeParts node() = 0;

  // ---- For modules that run objects by themselves, and so implement or wrap a context

  void* FindProvided(ProvidedType type) const override = 0;  // Implements Use().
  virtual ParentSide& AsParent() = 0;  // What the actor's children need of their parent.
  ActorTimer AddTimer(TimerOptions options, ActorTimer::Work work) override = 0;
  // Implements Offload(). If `result` is not null, `work` writes its whole result there. A replay
  // may then fill `result` from the journal instead of running `work`.
  kj::Promise<void> RunElsewhere(kj::Function<void()> work,
                                 std::shared_ptr<std::string> result) override = 0;
};

// Returns the context of an actor's object. Throws FAILED while its constructor runs.
inline ModuleContext& ContextOf(const ActorBase& actor) {
  return ModuleContext::Of(actor.AttachedContext());
}

}  // namespace troupe
