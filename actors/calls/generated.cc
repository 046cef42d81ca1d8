#include "troupe/actors/calls/generated.h"

#include <bit>

#include "troupe/actors/calls/method_context.h"
#include "troupe/rpc/status.h"

namespace troupe {

OutCall::OutCall(const AnyRef& ref, uint64_t interface_id, uint16_t method_id,
                 absl::Duration deadline, bool is_read)
    : ref_(ref),
      interface_id_(interface_id),
      method_id_(method_id),
      deadline_(deadline),
      is_read_(is_read) {}

Task<void> OutCall::Send() {
  StartedCall call = Start();
  KJ_IF_MAYBE (later, call.later)
    return {MapResult(kj::mv(*later), [](Payload&&) {}), call.completion};
  return ReadyNow();
}

StartedCall OutCall::WithErrorClasses(StartedCall call) const {
  auto classify = [classes = errors_](kj::Exception&& error) {
    const auto value = internal::FindValue(error);
    for (const internal::ErrorClass* known : classes) {
      if (value && value->id == known->id) AttachValue(error, *value, known);
    }
    return kj::_::PropagateException()(kj::mv(error));
  };
  KJ_IF_MAYBE (later, call.later)
    *later = later->then([](Payload&& results) { return std::move(results); }, kj::mv(classify));
  return call;
}

StartedCall OutCall::Begin() {
  kj::Own<CallOrigin> origin = Origin();
  if (origin.get() == nullptr) {
    return StartedCall::Refused(RejectedCall(Failed(
        "a ref that refers to nobody was called; use a ref from Get() or from another actor")));
  }
  Payload params;
  try {
    params = origin->copies_params() ? message_.Borrow() : message_.Take();
  } catch (...) {
    return StartedCall::Refused(origin->Refuse(internal::CaughtException()));
  }
  SendOptions options = ref_.options_;
  if (deadline_ > absl::ZeroDuration()) options.usual_deadline = deadline_;
  options.is_read = is_read_;
  options.params_schema = params_schema_;
  return origin->Start(ref_.actor_, interface_id_, method_id_, std::move(params), options);
}

// Returns null if Cap'n Proto itself has dispatched the call, and not troupe. Cap'n Proto keeps the
// hook of an AnyCall private, but an AnyCall consists of nothing but the pointer to its hook.
static MethodContext* ContextOf(AnyCall call) {
  auto* const hook = std::bit_cast<capnp::CallContextHook*>(call);
  return typeid(*hook) == typeid(MethodContext) ? static_cast<MethodContext*>(hook) : nullptr;
}

capnp::AnyStruct::Reader ParamsOf(AnyCall call) {
  MethodContext* const context = ContextOf(call);
  return context != nullptr ? context->params().Struct()
                            : call.getParams().getAs<capnp::AnyStruct>();
}

void WriteResults(AnyCall call, kj::FunctionParam<void(MessageRoot&)> write) {
  if (MethodContext* context = ContextOf(call)) return write(context->results());
  OutgoingMessage results;
  write(results);
  call.getResults().set(results.root());
}

}  // namespace troupe
