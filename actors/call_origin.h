// CallOrigin: the caller for which a ref makes calls. This is a client object, a running method of
// an actor, or the gateway that serves plain Cap'n Proto programs.
//
// When a method of a ref is called, the CallOrigin of the ref gives the call an id and a place in
// the order of calls, and sends it.
#pragma once

#include <optional>
#include <string_view>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/refcount.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/send_options.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/this_thread.h"

namespace troupe {

class Completion;

// A call that has just been made. If it has ended at once, it has its `results`. Otherwise `later`
// is the promise of the results.
struct StartedCall {
  Payload results = {};
  kj::Maybe<kj::Promise<Payload>> later = nullptr;
  Completion* completion = nullptr;  // Set if `later` needs no event loop: see Task.

  static StartedCall Refused(kj::Promise<Payload> rejected);
  kj::Promise<Payload> AsPromise() && {
    KJ_IF_MAYBE (promise, later) return kj::mv(*promise);
    return std::move(results);
  }
};

// Returns the promise of a call that has failed before it could leave. If nobody awaits it, the
// running TaskGroup keeps the error.
kj::Promise<Payload> RejectedCall(kj::Exception&& why);
// A *body* is code that a module may undo and run again (TaskGroup::Kind::kMayRunAgain), such as
// that of a transaction. It may change nothing but through that module. The first function returns
// true if a call by an ordinary ref would. The others return the error for that, and for anything
// else that the body has tried to do.
bool ChangesFromBody(const ActorId& target, const SendOptions& options);
kj::Exception OrdinaryCallInBody();
kj::Exception NotInBody(std::string_view what);

class CallOrigin : public kj::Refcounted {
 public:
  // Resolves to the results. Rejects with FAILED (the actor's own error, or a mistake of the
  // caller), OVERLOADED (a limit or the deadline is reached), DISCONNECTED (the calling client or
  // actor has ended) or UNIMPLEMENTED (no such type or method). If the promise is dropped, a call
  // that was sent still runs.
  virtual kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id,
                                    uint16_t method_id, Payload params,
                                    const SendOptions& options) = 0;

  // Like Call(), but needs no promise for a one-way call, or one that ends at once.
  virtual StartedCall Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) {
    return {.later = Call(target, interface_id, method_id, std::move(params), options)};
  }

  // Called instead of Call() if the parameters could not be encoded. Reports the error `why` in the
  // same way as Call() reports errors.
  virtual kj::Promise<Payload> Refuse(kj::Exception&& why);

  // True on the thread that has made this origin. Only there may kj::addRef() be used, because it
  // is not thread-safe. Share() and Release() work on any thread.
  bool is_at_home() const { return home_ == internal::ThisThread(); }
  // By default, returns an origin that refuses all calls.
  virtual kj::Own<CallOrigin> ShareAcrossThreads();
  // Drops `origin`. Away from home, it is kept until its own thread drops others.
  static void Release(kj::Own<CallOrigin>& origin) noexcept;

  // True if the parameters need to live only until Call() or Start() returns.
  bool copies_params() const { return copies_params_; }

 protected:
  // For an origin that any thread may use. It must override ShareAcrossThreads().
  void ServeAnyThread() { home_ = 0; }

  bool copies_params_ = false;

 private:
  uintptr_t home_ = internal::ThisThread();
};

// Returns another owning pointer to `origin`; null if `origin` is null.
inline kj::Own<CallOrigin> Share(const kj::Own<CallOrigin>& origin) {
  if (origin.get() == nullptr) return {};
  auto& shared = const_cast<CallOrigin&>(*origin);
  return shared.is_at_home() ? kj::addRef(shared) : shared.ShareAcrossThreads();
}

}  // namespace troupe
