#include "troupe/actors/activation/activation_worker.h"

#include "troupe/actors/registry.h"
#include "troupe/actors/schemas/unknown_fields.h"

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

}  // namespace troupe
