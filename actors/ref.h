// Ref: a value that names an actor. Programs and other actors call the actor through its ref, on
// whichever node the actor is.
//
// Refer<Interface>() and ReferTo<Interface>() return the interface's own ref class if capnpc-troupe
// has generated one ($Troupe.actor), else an ordinary Cap'n Proto client. Making a ref sends
// nothing and never blocks; an actor is created by its first call. For threads, see any_ref.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "capnp/capability.h"
#include "capnp/schema.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/troupe.capnp.h"

namespace troupe {

class AnyRef;

capnp::Capability::Client ReferTo(kj::Own<CallOrigin> origin, ActorId actor, SendOptions options);
kj::Own<capnp::ClientHook> HookOf(kj::Own<CallOrigin> origin, ActorId actor, SendOptions options);

// Return the actor to which a Cap'n Proto capability refers. Return null or nothing if the
// capability does not refer to an actor, or is not resolved yet.
const ActorId* FindActor(capnp::ClientHook& hook);
std::optional<AnyRef> FindRef(capnp::ClientHook& hook);

// True for interfaces for which capnpc-troupe has generated a ref class.
template <typename Interface>
concept HasRef = requires {
  typename Interface::Ref;
};

namespace internal {
template <typename Interface>
struct RefOf {
  using Type = typename Interface::Client;
};
template <HasRef Interface>
struct RefOf<Interface> {
  using Type = typename Interface::Ref;
};
}  // namespace internal

template <typename Interface>
using RefOf = typename internal::RefOf<Interface>::Type;

template <typename Interface>
RefOf<Interface> ReferTo(kj::Own<CallOrigin> origin, ActorId actor, CallOptions options = {}) {
  if constexpr (HasRef<Interface>) {
    return RefOf<Interface>(kj::mv(origin), std::move(actor),
                            SendOptions::From(std::move(options)));
  } else {
    return ReferTo(kj::mv(origin), std::move(actor), SendOptions::From(std::move(options)))
        .template castAs<Interface>();
  }
}
// Returns a ref to the actor with this key. Throws FAILED if the key is reserved (observer_key.h).
template <typename Interface>
RefOf<Interface> Refer(kj::Own<CallOrigin> origin, std::string_view key, CallOptions options = {}) {
  return ReferTo<Interface>(kj::mv(origin), {capnp::typeId<Interface>(), UserKey(key)}, options);
}

}  // namespace troupe
