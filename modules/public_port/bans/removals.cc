#include "troupe/public_port/bans/removals.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/values.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {

uint64_t RemovalByBan(const std::string& user) { return HashedId("ban " + user).lo; }

uint64_t RemovalByKick(const std::string& user, Verb verb, const ActorId& place) {
  return HashedId(absl::StrCat(verb == Verb::kRead ? "read " : "join ", place.type, " ",
                               user.size(), ":", user, place.key))
      .lo;
}

uint64_t RemovalByLapse(const std::string& user, const ActorId& topic) {
  return RemovalByKick(user, Verb::kRead, topic) + 1;
}

std::vector<uint64_t> RemovalsIn(schema::BanChange::Reader change) {
  const std::string user = plain::Bytes::Read(change.getUser());
  if (change.getKind() == schema::BanChange::Kind::BAN) return {RemovalByBan(user)};
  if (change.getKind() == schema::BanChange::Kind::LAPSE) return {change.getRemoval()};
  std::vector<uint64_t> names;
  for (const auto place : change.getPlaces()) {
    // A program names a topic by its actor, and a user by its language and name.
    const ActorId actor = ReadActor(place);
    names.push_back(
        actor.type == capnp::typeId<schema::Topic>()
            ? RemovalByKick(user, Verb::kRead,
                            {LanguageInKey(actor.key), std::string(NameInKey(actor.key))})
            : RemovalByKick(user, Verb::kJoin, actor));
  }
  return names;
}

}  // namespace troupe
