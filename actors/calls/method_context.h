// MethodContext: gives a method of an actor or observer the parameters of the call, and takes the
// method's results. Every method ends in its End(), whatever object has run it.
//
// For one event loop only. `origin` sends the calls that the method makes with refs from the
// parameters.
#pragma once

#include <functional>
#include <string>

#include "absl/functional/function_ref.h"
#include "kj/debug.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/capnp_version.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/task_group.h"

namespace troupe {

struct ActorType;

// Lets work whose code has succeeded fail with the first error that it has not awaited, if any.
inline void FailIfUnawaited(const TaskGroup& tasks, kj::Maybe<kj::Exception>& failure) {
  const kj::Exception* const unawaited = tasks.FirstUnawaited();
  if (unawaited != nullptr && failure == nullptr) failure = kj::cp(*unawaited);
}

class MethodContext final : public CallContextHook, public Recycled {
 public:
  MethodContext(const Payload& params, kj::Own<CallOrigin> origin)
      : params_(params, kj::mv(origin)) {}

  IncomingMessage& params() { return params_; }
  OutgoingMessage& results() { return results_; }

  capnp::AnyPointer::Reader getParams() override { return params_.root(); }
  void releaseParams() override {}
  capnp::AnyPointer::Builder getResults(kj::Maybe<capnp::MessageSize>) override {
    return results_.root();
  }
  kj::Promise<void> tailCall(kj::Own<capnp::RequestHook>&& request) override {
    return directTailCall(kj::mv(request)).promise;
  }
  void setPipeline(kj::Own<capnp::PipelineHook>&&) override {}
  kj::Promise<capnp::AnyPointer::Pipeline> onTailCall() override { return kj::NEVER_DONE; }
  capnp::ClientHook::VoidPromiseAndPipeline directTailCall(
      kj::Own<capnp::RequestHook>&& request) override {
    auto done = request->send().then(
        [this](capnp::Response<capnp::AnyPointer>&& response) { results_.root().set(response); });
    return {kj::mv(done),
            capnp::newBrokenPipeline(Unimplemented("pipelining is not possible here"))};
  }
  // Only Cap'n Proto's own RPC system shares a context, and it never sees this one.
  kj::Own<capnp::CallContextHook> addRef() override { KJ_UNIMPLEMENTED("a context has one owner"); }

  struct Ended {
    InboundCall& call;
    const ActorType*
        type;  // Null for an observer or a child, whose errors are passed on as they are.
    // Null if the method has had an effect, because an error that it has not awaited cannot undo
    // it.
    const TaskGroup* tasks;
  };
  // Call it when the method's code has ended, with `failure` or without. Decides whether the method
  // has failed, and with which error, and sets `failure` to that. Returns the answer to the call.
  // `describe` returns the name of the call, for an error.
  CallOutcome End(Ended method, kj::Maybe<kj::Exception>& failure,
                  absl::FunctionRef<std::string()> describe);

 private:
  IncomingMessage params_;
  OutgoingMessage results_;
};

}  // namespace troupe
