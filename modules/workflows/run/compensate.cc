#include "troupe/workflows/run/compensate.h"

#include "troupe/actors/channels/letter.h"
#include "troupe/runtime/fail.h"

namespace troupe::workflows {
namespace {

// Longer than the default timeout of a request, and short enough not to look like a hang.
constexpr absl::Duration kTimeForLostAttempts = absl::Seconds(15);

Task<void> CallOnce(Steps& steps, std::string arguments, Effect) {
  std::string_view in = arguments;
  const CompensatingCall call = recorded::Take<CompensatingCall>(in, kj::Own<CallOrigin>());
  const ActorId& callee = std::get<0>(call);
  kj::Own<CallOrigin> origin = steps.Origin();
  SendOptions options;
  options.metadata = DecodeEntries(std::get<3>(call));
  auto called = origin->Call(callee, std::get<1>(call), std::get<2>(call),
                             Payload::Own(CopyWords(std::string_view(std::get<4>(call)))), options);
  // A declared error that is thrown no longer says whether its method has had an effect.
  const auto results = co_await Settled(called);
  if (!results.ok()) co_await Fail(kj::cp(results.error()));
  if (in.empty()) co_return;
  const auto workflow = recorded::Decode<std::pair<uint64_t, std::string>>(in);
  auto ended = origin->Call(callee, workflow.first, 0, ParamsForResult(workflow.second), options);
  const Payload outcome = co_await ended;
}

}  // namespace

Payload ParamsForResult(const std::string& id) {
  OutgoingMessage message;
  message.root().initAsAnyStruct(0, 1).getPointerSection()[0].setAs<capnp::Text>(id.c_str());
  return Payload::Own(message.ToWords());
}

std::string IdIn(capnp::AnyStruct::Reader params) {
  const auto pointers = params.getPointerSection();
  if (pointers.size() == 0) return "";
  const auto id = pointers[0].getAs<capnp::Text>();
  return {id.begin(), id.size()};
}

// A call or a step that has failed has changed nothing, so it can run again. A request is retried
// within its one step. A function is not, because that would repeat what it has done so far.
Task<void> Compensate(Steps& steps, Undo undo, Effect effect) {
  if (undo.kind == Undo::Kind::kCall) undo.run = CallOnce;
  if (undo.kind == Undo::Kind::kRequest && !undo.run) undo.run = SendRecordedRequest;
  // An attempt whose answer was lost, by a timeout or with its node, may still be at work in the
  // service. A refund that overtook it would find nothing, and the charge would stay.
  if (effect == Effect::kUnknown &&
      (undo.kind == Undo::Kind::kRequest || undo.kind == Undo::Kind::kFunction)) {
    auto pause = steps.Sleep(kTimeForLostAttempts, absl::InfinitePast());
    const std::string nothing = co_await pause;
  }
  const bool repeats = undo.kind == Undo::Kind::kCall || undo.kind == Undo::Kind::kStep;
  for (uint32_t failures = 0;; ++failures) {
    kj::Promise<void> attempt =
        kj::evalNow([&]() -> kj::Promise<void> { return undo.run(steps, undo.arguments, effect); });
    auto outcome = co_await Settled(attempt);
    if (outcome.ok()) co_return;
    const Error& error = outcome.error();
    if (!repeats || failures + 1 == kUndoAttempts || !MayCallAgain(error)) {
      // The dead letter of a call waits for the fix of its bug, so the other compensations go on.
      if (undo.kind == Undo::Kind::kCall && IsBug(error)) Throw(Failed(Words(error)));
      Throw(error);
    }
    auto pause = steps.Sleep(PauseOfUndo(failures), absl::InfinitePast());
    const std::string nothing = co_await pause;
  }
}

}  // namespace troupe::workflows
