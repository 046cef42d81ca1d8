#include "troupe/actors/calls/any_capability.h"

namespace troupe {
namespace {

// Gives this file access to two protected functions of AnyRef.
struct OpenRef : public AnyRef {
  explicit OpenRef(const AnyRef& ref) : AnyRef(ref) {}
  using AnyRef::Of;
  using AnyRef::ToCapability;
};

}  // namespace

AnyRef ToRef(capnp::Capability::Client capability) { return OpenRef::Of(kj::mv(capability)); }

capnp::Capability::Client ToCapability(const AnyRef& ref) { return OpenRef(ref).ToCapability(); }

}  // namespace troupe
