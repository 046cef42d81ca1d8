// Runs one compensation of a workflow, as steps of that workflow (README.md, W7).
//
// Used on the actor's event loop.
#pragma once

#include "troupe/workflows/run/history.h"

namespace troupe::workflows {

// The recorded arguments of a compensation that is a call: the callee, the interface, the method,
// the metadata and the parameters. If the method is a workflow, its result interface and id follow.
using CompensatingCall = std::tuple<ActorId, uint64_t, uint16_t, std::string, std::string>;

// Returns the parameters of a call that awaits the result of the workflow `id`.
Payload ParamsForResult(const std::string& id);
// Returns the first parameter of a workflow, of a signal, or of such a call.
std::string IdIn(capnp::AnyStruct::Reader params);

// Ends with an error once it has given up. `effect` is that of the step which it undoes.
Task<void> Compensate(Steps& steps, Undo undo, Effect effect);

}  // namespace troupe::workflows
