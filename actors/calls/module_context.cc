#include "troupe/actors/module_context.h"

#include "capnp/any.h"
#include "capnp/message.h"
#include "capnp/serialize.h"

namespace troupe {

ActorBase& ActorHooks::Unwrapped() { return static_cast<ActorBase&>(*this); }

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
