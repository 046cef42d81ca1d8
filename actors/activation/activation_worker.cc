#include "troupe/actors/activation/activation_worker.h"

#include <algorithm>

#include "troupe/actors/activation/framework_methods.h"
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

bool ActivationWorker::IsReadOnly(const CallHeader& call) const {
  const ActorType* type = registry().Find(call.actor.type);
  if (type == nullptr) return false;
  const MethodInfo* method = type->FindMethod(call.interface_id, call.method_id);
  return method != nullptr && method->read_only;
}

std::string ActivationWorker::NameOfCall(const ActorId& callee, uint64_t interface_id,
                                         uint16_t method_id) const {
  return NameOfMethod(registry(), callee.type, interface_id, method_id) + " on " + NameOf(callee);
}

}  // namespace troupe
