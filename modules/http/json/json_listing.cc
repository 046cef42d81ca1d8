#include "troupe/http/json/json_listing.h"

#include "troupe/actors/names/actor_name.h"
#include "troupe/json/json_message.h"

namespace troupe {
namespace {

std::string StateOfListed(const ListedActor& actor, const TypeSchema& type,
                          const ClusterState& map) {
  return ToJsonWithoutSecrets(actor.root().getAs<capnp::DynamicStruct>(*type.state()), map,
                              type.plans());
}

}  // namespace

Json JsonOf(const ListedActor& actor, const ActorQuery& query, const TypeSchema& type,
            const ClusterState& map) {
  Json out = Json::Object({{"actor", NameOf({type.id(), actor.key}, &map)}, {"key", actor.key}});
  if (actor.bytes > 0) out.Add({{"bytes", actor.bytes}});  // An index does not know the size.
  if (!query.with_state) return out;
  return out.Add({{"state", Json::Raw(StateOfListed(actor, type, map))}});
}

std::string LineOf(const ListedActor& actor, const ActorQuery& query, const TypeSchema& type,
                   const ClusterState& map, Listing form) {
  if (form == Listing::kJson) return JsonOf(actor, query, type, map).text();
  const std::string name = NameOf({type.id(), actor.key}, &map);
  return query.with_state ? name + " " + StateOfListed(actor, type, map) : name;
}

kj::Promise<std::vector<ListedActor>> ActorsOfPage(NodeQueries& queries, uint64_t type,
                                                   const IndexPage& page, const ActorQuery& query,
                                                   const SendOptions& options) {
  if (query.with_state) return queries.Read(type, page.keys, options);
  std::vector<ListedActor> actors(page.keys.size());
  for (size_t i = 0; i < actors.size(); ++i) actors[i].key = page.keys[i];
  return actors;
}

}  // namespace troupe
