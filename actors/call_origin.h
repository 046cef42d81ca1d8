// CallOrigin: the caller for which a ref makes calls. This is a client object, a running method of
// an actor, or the gateway that serves plain Cap'n Proto programs.
//
// When a method of a ref is called, the CallOrigin of the ref gives the call an id and a place in
// the order of calls, and sends it.
#pragma once

#include <optional>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/refcount.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/ids.h"

namespace troupe {

inline constexpr absl::Duration kDeadlineDefault = absl::Seconds(30);
inline constexpr absl::Duration kDeadlineMax = absl::Minutes(5);  // The limit for any call (P6.4).

struct CallOptions {
  // The time limit for the call, at most kDeadlineMax. If not set: the deadline of the method
  // ($Troupe.deadline, known to generated refs only), else kDeadlineDefault.
  //
  // A client waits so long for the answer. In an actor's method, set it only if you want to handle
  // the error: the call then fails if it is refused or cannot begin in time, but a change that has
  // begun is awaited to its end. Without it, the method sees no such error. troupe waits for the
  // callee if the method has changed something else, and otherwise refuses the method's own call.
  std::optional<absl::Duration> deadline = std::nullopt;

  // Calls of clients with the same id and credentials take effect once, for `idempotency_ttl`.
  std::optional<Id128> id = std::nullopt;

  // Metadata for this call. If an actor makes the call while it runs another call, the metadata of
  // that other call is sent, too. If both contain the same key, the value from here is used.
  CallMetadata metadata = {};

  // An overloaded node refuses a client's call, and says when to come back. If this is false, the
  // client then sends it again. If it is true, the call fails at once, with ErrorCode::kBusy.
  bool fail_fast = false;

  // For modules whose parameters change if a call is retried: a hash of what must not change.
  std::optional<uint64_t> checksum = std::nullopt;
  // For generated code: $Troupe.deadline and $Troupe.readOnly.
  absl::Duration usual_deadline = kDeadlineDefault;
  bool is_read = false;

  absl::Duration TimeLimit() const { return deadline.value_or(usual_deadline); }
};

class Completion;

// A call that has just been made. It has `results` already, unless `later` is set.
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

class CallOrigin : public kj::Refcounted {
 public:
  // Resolves to the results. Rejects with FAILED (the actor's own error, or a mistake of the
  // caller), OVERLOADED (a limit or the deadline is reached), DISCONNECTED (the calling client or
  // actor has ended) or UNIMPLEMENTED (no such type or method). If the promise is dropped, a call
  // that was sent still runs.
  virtual kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id,
                                    uint16_t method_id, Payload params,
                                    const CallOptions& options) = 0;

  // Like Call(), but needs no promise for a one-way call, or one that ends at once.
  virtual StartedCall Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) {
    return {.later = Call(target, interface_id, method_id, std::move(params), options)};
  }

  // Called instead of Call() if the parameters could not be encoded. Reports the error `why` in the
  // same way as Call() reports errors.
  virtual kj::Promise<Payload> Refuse(kj::Exception&& why);

  // An origin that any thread may use cannot count its owners as kj::addRef() does. See Share().
  bool any_thread() const { return any_thread_; }
  virtual kj::Own<CallOrigin> ShareAcrossThreads() { return {}; }

  // True if the parameters need to live only until Call() or Start() returns.
  bool copies_params() const { return copies_params_; }

 protected:
  bool any_thread_ = false;
  bool copies_params_ = false;
};

// Returns another owning pointer to `origin`; null if `origin` is null.
inline kj::Own<CallOrigin> Share(const kj::Own<CallOrigin>& origin) {
  if (origin.get() == nullptr) return {};
  auto& shared = const_cast<CallOrigin&>(*origin);
  return shared.any_thread() ? shared.ShareAcrossThreads() : kj::addRef(shared);
}

}  // namespace troupe
