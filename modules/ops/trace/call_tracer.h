// CallTracer: records the latest calls to the actors that operators watch with `troupe trace`.
//
// Used by one worker, on its event loop. Records nothing while no operator watches an actor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "kj/memory.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/clock.h"

namespace troupe {

class CallTracer {
 public:
  explicit CallTracer(Clock& clock) : clock_(clock) {}

  // Answers a TraceRequest (trace.capnp), and records the calls to `actor` from now on.
  Payload Answer(const ActorId& actor, const Payload& request);

  // Deletes the recorded calls to an actor if the last TraceRequest for it came more than 10
  // seconds ago. Must be called regularly.
  void ForgetUnasked();
  bool traces_any() const { return !seen_.empty(); }
  bool traces(const ActorId& actor) const { return !seen_.empty() && seen_.contains(actor); }
  // Wraps `call`, so that it is recorded when it is answered. `caller` names the caller for the
  // record. Call this only if traces() returns true for the called actor.
  kj::Own<InboundCall> Trace(kj::Own<InboundCall> call, std::string caller);

 private:
  struct Call {
    absl::Time arrived;  // By the wall clock.
    absl::Duration took;
    std::string caller;
    uint64_t interface_id = 0;
    uint16_t method_id = 0;
    Payload params;
    Payload results;
    std::string error;  // Empty if the call has succeeded.

    size_t bytes() const { return 256 + params.size_bytes() + results.size_bytes() + error.size(); }
  };
  struct Seen {
    std::deque<Call> calls;
    size_t bytes = 0;       // The size of all `calls`.
    uint64_t answered = 0;  // The number of the last call in `calls`.
    absl::Time asked;
  };

  Clock& clock_;
  std::map<ActorId, std::shared_ptr<Seen>> seen_;
};

}  // namespace troupe
