#include "troupe/patterns/topics/list_rules.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/membership/map/stored_types.h"

namespace troupe {

EntryOwner OwnerWith(const CallMetadata& credentials) {
  EntryOwner hash = kProgramOwns;
  for (const auto& [key, value] : credentials.entries())
    hash = ActorKeyHash({hash, key + value}) | 1;
  return hash;
}

ListCaller ListCaller::Of(ActorContext& context) {
  const Turn& turn = *ActorParts::Of(ModuleContext::Of(context).Access("a list")).kept.turn;
  const CallHeader* const call = turn.call.get() != nullptr ? &turn.call->header() : nullptr;
  if (call != nullptr && (call->by_actor || std::holds_alternative<ActorCall>(call->id))) return {};
  return {true, OwnerWith(Credentials(context.Metadata()))};
}

bool IsKnownType(const ClusterState& map, uint64_t type) {
  return map.FindType(type) != nullptr && !IsRetired(map, type);
}

std::string WhyNotListed(const ActorId& actor, const ClusterState& map) {
  if (actor.type == 0 || IsChildKey(actor.key) || actor.key.size() > kKeyBytesMax)
    return "expected the ref of an actor, not an empty one or that of a child";
  if (IsObserverKey(actor.key) || IsKnownType(map, actor.type)) return "";
  return absl::StrCat("expected an actor of a type that some node hosts, got type @0x",
                      absl::Hex(actor.type));
}

}  // namespace troupe
