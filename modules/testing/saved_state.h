// Asks a node for the stored state of an actor, for Harness::Saved() and Scenario::Saved().
#pragma once

#include "capnp/any.h"
#include "troupe/actors/client.h"

namespace troupe::testing::internal {

kj::Promise<capnp::Response<capnp::AnyPointer>> AskForAnyState(Client& client,
                                                               const ActorId& actor);

template <typename State>
Task<typename State::Value> AskForState(Client& client, const ActorId& actor) {
  return AskForAnyState(client, actor).then([](capnp::Response<capnp::AnyPointer>&& state) {
    return State::Value::Read(state.getAs<State>());
  });
}

}  // namespace troupe::testing::internal
