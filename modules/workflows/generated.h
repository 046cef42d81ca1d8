// What the code that capnpc-troupe generates needs for workflows and signals. Only for that code.
#pragma once

#include "troupe/workflows/hosted_type.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {

// These run a call of a workflow, a signal, a result or a method of HasWorkflows.
Dispatched RunStart(ActorBase& actor, uint64_t interface_id, uint16_t method_id, AnyCall call);
Dispatched RunStartAgain(ActorBase& actor, uint64_t result_interface, AnyCall call);
Dispatched RunSignal(ActorBase& actor, uint64_t signal, std::string_view name, AnyCall call);
Dispatched RunResult(ActorBase& actor, uint64_t interface_id, AnyCall call);
Dispatched RunHasWorkflows(ActorBase& actor, uint16_t method_id, AnyCall call);

// These return a task that keeps `flow` alive while `function` runs, and then passes on its result.
template <typename Flow>
Task<void> Finish(Steps&, kj::Own<Flow>& flow, Task<void> function) {
  if (function.Returned() != nullptr) return ReadyNow();
  return kj::mv(function).AsPromise().attach(kj::mv(flow));
}
template <typename T, typename Flow>
Task<void> Finish(Steps& steps, kj::Own<Flow>& flow, Task<T> function,
                  void (*write)(MessageRoot&, const std::type_identity_t<T>&)) {
  auto keep = [&steps, write](T&& value) {
    OutgoingMessage results;
    write(results, value);
    steps.SetResults(std::string(results.Borrow().bytes()));
  };
  return kj::mv(function).AsPromise().attach(kj::mv(flow)).then(kj::mv(keep));
}

}  // namespace troupe::workflows
