#include "troupe/workflows/started.h"

#include <optional>

#include "troupe/runtime/handoff.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe::workflows {
namespace {

// The task of a Client with its own thread has no loop on which a continuation could run. So its
// callback stores the outcome, and then drops the Handoff, which wakes whoever waits for the
// result.
Task<void> KeepAnswerWithoutLoop(Task<WorkflowStart>& start,
                                 std::shared_ptr<WorkflowStart> answer) {
  auto outcome = std::make_shared<std::optional<Outcome<WorkflowStart>>>();
  Handoff<void> handoff;
  auto take = [outcome, answer = std::move(answer)](kj::Exception&& dropped) {
    if (!*outcome) Throw(dropped);
    *answer = (*outcome)->value();
  };
  Task<void> task(handoff.Receiver().then([] {}, std::move(take)), handoff.completion());
  start.Then([outcome, handoff = std::move(handoff)](Outcome<WorkflowStart> ended) mutable {
    outcome->emplace(std::move(ended));
    const Handoff<void> dropped = std::move(handoff);
  });
  return task;
}

}  // namespace

WorkflowStart ReadStart(capnp::AnyStruct::Reader results) {
  const auto in = results.as<schema::WorkflowStart>();
  return {.started = in.getStarted(), .run = in.getRun().cStr(), .ended = in.getEnded()};
}

Task<void> KeepAnswer(Task<WorkflowStart> start, std::shared_ptr<WorkflowStart> answer,
                      Sender sender) {
  if (WorkflowStart* const known = start.Returned()) {
    *answer = std::move(*known);
    return ReadyNow();
  }
  if (sender == Sender::kOtherThread) return KeepAnswerWithoutLoop(start, std::move(answer));
  auto keep = [answer = std::move(answer)](WorkflowStart&& value) { *answer = std::move(value); };
  return {kj::mv(start).AsPromise().then(std::move(keep)),
          sender == Sender::kNobody ? PastCompletion() : nullptr};
}

Completion* PastCompletion() { return &Completion::Past(); }

}  // namespace troupe::workflows
