// CallChecks: the reasons to refuse a call that depend only on the call, the program and the
// cluster map. They are checked before the actor is loaded, even by a replica that does not serve.
// The reasons that depend on the actor are in activation/refusals.h.
//
// A check returns its refusal, and does not answer the call. Used on one event loop only.
#pragma once

#include <optional>

#include "troupe/actors/activation/activation_worker.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/shard/call_rights.h"

namespace troupe {

class CallChecks {
 public:
  explicit CallChecks(const ActivationWorker& worker)
      : worker_(worker), rights_(worker.registry()) {}

  // Returns the call that a module has wrapped in `call`, or else `call` itself. Returns null if
  // the module has answered the call.
  kj::Own<InboundCall> Unwrap(kj::Own<InboundCall> call) const;
  // Refuses the call if its caller lacks the right. See CallRights::Admit().
  std::optional<kj::Exception> CheckRights(InboundCall& call) const {
    if (rights_.authorizer() == nullptr) return std::nullopt;
    return rights_.Admit(call.ChangeHeader(), worker_.map());
  }
  // Sets `call.method`. Refuses the call if this node lacks its type or method, or if its caller
  // may only read. A method of the framework is looked up when it is to run.
  std::optional<CallOutcome> CheckMethod(const InboundCall& call, const ActorType* type) const;

 private:
  const ActivationWorker& worker_;
  const CallRights rights_;
};

}  // namespace troupe
