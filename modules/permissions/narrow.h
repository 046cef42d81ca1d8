// Narrow(): makes a ref to an actor through which only some of its methods can be called.
//
// The actor's state has a list of these refs, so they work until Revoke() or Erase(), also after
// failovers and restores. The program needs the module NarrowRefs.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "troupe/actors/actor.h"
#include "troupe/actors/module.h"

namespace troupe {

// How many such refs an actor can have, and the limit for the size of their list.
inline constexpr size_t kFacetsMax = 1024;
inline constexpr size_t kFacetsBytesMax = 64 << 10;

AnyRef NarrowRef(ActorContext& context, const std::vector<std::string>& methods);

// Returns a ref to this actor for the methods with these names, such as "balance". `Language` is
// the actor's interface, or one that it extends. Whoever gets the ref can call these methods, even
// if the permissions of the cluster (authorization.h) do not allow it, and can pass the ref on. May
// only be called within a turn. Throws FAILED if there is no such method, and OVERLOADED if the
// actor has too many such refs.
template <HasRef Language>
RefOf<Language> Narrow(ActorContext& context, const std::vector<std::string>& methods) {
  return RefOf<Language>(NarrowRef(context, methods));
}
// Invalidates a ref that Narrow() has returned: calls by this ref fail from now on. Returns false
// if `ref` does not come from Narrow() of this actor, or was revoked before.
bool Revoke(ActorContext& context, const AnyRef& ref);

class NarrowRefs final : public Module {
 public:
  static constexpr TableId kTable = 5;
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  bool has_tickets() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
};

}  // namespace troupe
