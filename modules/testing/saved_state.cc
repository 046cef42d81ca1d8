#include "troupe/testing/saved_state.h"

#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/client_access.h"

namespace troupe::testing {

kj::Promise<capnp::Response<capnp::AnyPointer>> internal::AskForAnyState(Client& client,
                                                                         const ActorId& actor) {
  auto asked = ClientAccess(client).Origin()->Call(actor, kActivationInterface, kStateMethod,
                                                   EmptyResults(), {});
  return asked.then([&client](Payload&& state) {
    auto message = kj::heap<ResponseMessage>(std::move(state), ClientAccess(client).Origin());
    const auto root = message->root();
    return capnp::Response<capnp::AnyPointer>(root, kj::mv(message));
  });
}

}  // namespace troupe::testing
