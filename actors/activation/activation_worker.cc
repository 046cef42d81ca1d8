#include "troupe/actors/activation/activation_worker.h"

#include <algorithm>

#include "troupe/actors/registry.h"
#include "troupe/actors/schemas/unknown_fields.h"
#include "troupe/membership/map/hosted_types.h"

namespace troupe {

const UnknownFields* UnknownFieldsCache::Of(const ActorType& type, const ClusterState& map) {
  const HostedType* hosted = map.FindType(type.id);
  if (hosted == nullptr) return nullptr;
  Entry& entry = by_type_[type.id];
  if (entry.outline.text().data() == hosted->outline.text().data()) return entry.fields.get();
  if (entry.outline != hosted->outline)
    entry.fields = UnknownFields::Compare(type.outline, hosted->outline.text());
  entry.outline = hosted->outline;
  return entry.fields.get();
}

bool OutdatedTypes::Has(uint64_t type, std::string_view node, const ClusterState& map) {
  if (std::exchange(map_version_, map.version) != map.version) types_ = OutdatedTypesOf(map, node);
  return std::ranges::binary_search(types_, type);
}

}  // namespace troupe
