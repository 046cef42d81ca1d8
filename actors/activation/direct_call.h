// DirectCall: a call that a free actor runs on the stack of its caller (docs/channels.md
// C12).
//
// Used on one event loop only. Most methods neither wait nor fail, and call nobody but by Tell().
// For these, no InboundCall is ever made. Any other call becomes an *ordinary* one, with an
// InboundCall from `make_ordinary`, when it first needs that.
#pragma once

#include "absl/functional/function_ref.h"
#include "troupe/actors/calls/call.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

struct DirectCall {
  absl::Time began;
  uint64_t interface_id;
  uint16_t method_id;
  const MethodInfo& method;
  const Payload& params;
  UserCode::Occasion occasion;  // As OccasionOf() returns it for the ordinary call.
  absl::FunctionRef<kj::Own<InboundCall>()> make_ordinary;
  absl::Time deadline = absl::InfiniteFuture();
  CallMetadata metadata = {};
  bool unattended = false;  // See Turn.
  bool local = true;        // An actor of the same shard has made it.

  // The activation sets the rest.
  kj::Own<InboundCall> ordinary = {};  // Until a turn takes it.
  Payload results = {};                // Empty if the ordinary call gets the outcome.

  bool ended() const { return !results.empty(); }
};

}  // namespace troupe
