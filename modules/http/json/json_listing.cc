#include "troupe/http/json/json_listing.h"

#include "troupe/actors/names/actor_name.h"
#include "troupe/json/json_message.h"

namespace troupe {

Json JsonOf(const ListedActor& actor, const ActorQuery& query, const TypeSchema& type,
            const ClusterState& map) {
  Json out = Json::Object({{"actor", NameOf({type.id(), actor.key}, &map)},
                           {"key", actor.key},
                           {"bytes", actor.bytes}});
  if (!query.with_state) return out;
  return out.Add({{"state", Json::Raw(ToJsonWithoutSecrets(
                                actor.root().getAs<capnp::DynamicStruct>(*type.state()), map,
                                type.plans()))}});
}

}  // namespace troupe
