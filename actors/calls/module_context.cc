#include "troupe/actors/module_context.h"

#include "capnp/any.h"
#include "capnp/message.h"
#include "capnp/serialize.h"
#include "troupe/rpc/status.h"

namespace troupe {

ActorBase& ActorHooks::Unwrapped() { return static_cast<ActorBase&>(*this); }

void ActorHooks::RefuseContext() const {
  Throw(Failed(context_ == nullptr
                   ? "context() cannot be used in the constructor of an actor, nor in an observer: "
                     "use it in OnActivate() or a later method"
                   : "context() was used on another thread, such as in the work of Offload(): take "
                     "what the work needs beforehand, and capture it by value"));
}

Payload PackBytes(std::string_view bytes) {
  capnp::MallocMessageBuilder message;
  message.getRoot<capnp::AnyPointer>().setAs<capnp::Data>(
      kj::arrayPtr(bytes.data(), bytes.size()).asBytes());
  return Payload::Of(message);
}

std::string_view UnpackBytes(const Payload& packed) {
  capnp::FlatArrayMessageReader message(packed.words());
  const auto bytes = message.getRoot<capnp::AnyPointer>().getAs<capnp::Data>().asChars();
  return {bytes.begin(), bytes.size()};
}

}  // namespace troupe
