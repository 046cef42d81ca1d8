// Facets: refs (references) to an actor through which only some of the actor's methods can be
// called. An actor makes a facet with ActorContext::Narrow().
//
// Immutable values, which are part of the actor's replicated state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {

// How many facets an actor can have, and the limit for their total size.
inline constexpr size_t kFacetsMax = 1024;
inline constexpr size_t kFacetsBytesMax = 64 << 10;

using MethodId = std::pair<uint64_t, uint16_t>;  // The interface, and the number of the method.

struct Facet {
  std::string secret;  // A random text that only refs to this facet contain (FacetKey).
  std::vector<MethodId> methods;
  friend bool operator==(const Facet&, const Facet&) = default;
};
using FacetList = std::vector<Facet>;
// Null if the actor has no facets.
using FacetSnapshot = std::shared_ptr<const FacetList>;

inline size_t BytesOf(const FacetList& facets) {
  size_t out = 0;
  for (const Facet& facet : facets) out += 64 + 16 * facet.methods.size();
  return out;
}

inline const Facet* FindFacet(const FacetSnapshot& facets, std::string_view secret) {
  if (facets == nullptr) return nullptr;
  for (const Facet& facet : *facets) {
    if (facet.secret == secret) return &facet;
  }
  return nullptr;
}

}  // namespace troupe
