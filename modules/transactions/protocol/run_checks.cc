#include "troupe/transactions/protocol/run_checks.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {

uint64_t OwnerOfRun(const CallHeader& call) {
  return std::holds_alternative<ActorCall>(call.id) ? 0 : BoundRunId({}, call).lo | 1;
}

Id128 BoundRunId(const Id128& said, const CallHeader& call) {
  if (std::holds_alternative<ActorCall>(call.id)) return said;
  std::string text = absl::StrCat(said.hi, " ", said.lo);
  const CallMetadata credentials = Credentials(call.metadata);
  for (const char* key : {kCertificate, kTokenHash}) {
    const std::string value(credentials.Find(key));
    absl::StrAppend(&text, " ", value.size(), " ", value);
  }
  return HashedId(text);
}

std::string WhyNoParticipant(const ActorId& actor, const ClusterState& map) {
  const std::string& key = actor.key;
  if (IsObserverKey(key) || IsPoolKey(key) || IsChildKey(key))
    return "one of its participants is no actor";
  const NodeEntry* node = map.FindBoot(map.shards[ShardOf(actor, map)].primary);
  if (node != nullptr && std::ranges::binary_search(node->types, actor.type)) return "";
  return absl::StrCat("no node serves its participant ", NameOf(actor, &map));
}

}  // namespace troupe
