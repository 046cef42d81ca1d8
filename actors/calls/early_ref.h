// ComingResults: the results of a call that is under way, for callers that use the classes of Cap'n
// Proto. The refs in them can be called before the results have arrived (promise pipelining).
//
// A call to such a ref (an early call) is sent to the node that runs the first call. This node
// makes the early call as soon as it has the results of the first call, so that a chain of calls
// costs one round trip. If this fails, for example because the node dies, the caller makes the
// early call again in the ordinary way once the results have arrived. Both attempts have the same
// id, so the call takes effect once. For one event loop only.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "capnp/any.h"
#include "capnp/capability.h"
#include "kj/async.h"
#include "kj/refcount.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// Returns the ref in a message to which a path of pointer fields leads.
kj::Own<capnp::ClientHook> RefIn(IncomingMessage& message, const std::vector<uint16_t>& path);

class ComingResults final : public kj::Refcounted {
 public:
  using Path = std::vector<uint16_t>;  // Numbers of pointer fields.

  // `results` are the results of a call that `origin` has made. `call` is what origin->LastCall()
  // has returned directly after that call was made.
  ComingResults(kj::Own<CallOrigin> origin, uint64_t call, kj::Promise<Payload> results);
  // Returns the results of the call that `origin` has made last.
  static kj::Own<ComingResults> Of(CallOrigin& origin, kj::Promise<Payload> results) {
    return kj::refcounted<ComingResults>(kj::addRef(origin), origin.LastCall(), kj::mv(results));
  }

  kj::Promise<Payload> Arrival() { return results_.addBranch().attach(kj::addRef(*this)); }
  // Returns the results in the form in which capnp::Request::send() returns them.
  capnp::RemotePromise<capnp::AnyPointer> Response();
  // Answers a call that was made through Cap'n Proto and then passed on to an actor: copies the
  // actor's results to `context`, the context of that call, when they arrive.
  capnp::ClientHook::VoidPromiseAndPipeline Answer(kj::Own<capnp::CallContextHook> context);
  // Returns the object from which Cap'n Proto gets the refs in the results, even before the results
  // have arrived.
  kj::Own<capnp::PipelineHook> Pipeline();
  // Returns the ref at `path`, or null if the results have not arrived yet.
  kj::Maybe<kj::Own<capnp::ClientHook>> Find(const Path& path);
  // Calls the ref at `path`, and returns the results of this call.
  kj::Own<ComingResults> Call(const Path& path, uint64_t interface_id, uint16_t method_id,
                              Payload params);

 private:
  void Arrive(const Payload& results);
  ActorId ActorAt(const Path& path);
  kj::Promise<void> AllDone();  // Resolves when the early calls made so far have ended.

  kj::Own<CallOrigin> origin_;
  const uint64_t call_;
  std::optional<IncomingMessage> arrived_;
  std::set<Path> called_;                            // The refs that were called early.
  size_t open_ = 0;                                  // Early calls without an answer.
  std::optional<kj::ForkedPromise<void>> all_done_;  // Empty until the first early call.
  kj::ForkedPromise<Payload> results_;
};

}  // namespace troupe
