// ToRef, ToCapability: convert between refs and the schema type Capability. A field of that type
// holds a ref of an actor of any type.
//
// Generated code uses these two functions for such fields, and for fields whose interface has type
// parameters. (An actor can keep refs of such an interface, but cannot implement it.) With a reader
// or builder, call ToRef() and ToCapability() yourself:
//
//   for (auto each : watchers) watchers_.push_back(troupe::ToRef(each));
//   Account::Ref account(watchers_[0]);  // Nothing checks that it is an Account.
#pragma once

#include "capnp/capability.h"
#include "troupe/actors/any_ref.h"

namespace troupe {

// The null capability becomes the empty ref. Throws FAILED if `capability` is not a ref of an
// actor.
AnyRef ToRef(capnp::Capability::Client capability);
capnp::Capability::Client ToCapability(const AnyRef& ref);

}  // namespace troupe
