#include "troupe/actors/calls/generated.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call_ref.h"
#include "troupe/rpc/status.h"

namespace troupe {

kj::Promise<Payload> CallOrigin::Refuse(kj::Exception&& why) { return kj::mv(why); }

bool DirectRead::Try(const AnyRef& ref, uint64_t interface, uint16_t method,
                     absl::Duration deadline) {
  if (ref.origin_.get() == nullptr) return false;
  target = &ref.actor_;
  interface_id = interface;
  method_id = method;
  limit =
      ref.options_.deadline.value_or(deadline > absl::ZeroDuration() ? deadline : kDeadlineDefault);
  return const_cast<CallOrigin&>(*ref.origin_).ReadDirectly(*this);
}

OutCall::OutCall(const AnyRef& ref, uint64_t interface_id, uint16_t method_id,
                 absl::Duration deadline)
    : ref_(ref), interface_id_(interface_id), method_id_(method_id), deadline_(deadline) {}

kj::Promise<Payload> OutCall::SendMessage() {
  if (ref_.origin_.get() == nullptr) {
    return Failed(
        "a ref that refers to nobody was called; use a ref from Get() or from another actor");
  }
  Payload payload;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { payload = message_.Take(); })) {
    return Share(ref_.origin_)->Refuse(kj::mv(*e));
  }
  CallOptions options = ref_.options_;
  if (!options.deadline && deadline_ > absl::ZeroDuration()) options.deadline = deadline_;
  return CallRef(*Share(ref_.origin_), ref_.actor_, interface_id_, method_id_, std::move(payload),
                 options);
}

}  // namespace troupe
