// The rules that the subscribers of a topic and the members of a group share: who can be listed,
// and who may change an entry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "troupe/actors/actor.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// The hash of the credentials of the client that has made an entry. kProgramOwns stands for actors,
// and for the clients of a cluster that does not tell them apart.
using EntryOwner = uint64_t;
inline constexpr EntryOwner kProgramOwns = 0;
EntryOwner OwnerWith(const CallMetadata& credentials);

struct ListCaller {
  bool is_client = false;
  EntryOwner owner = kProgramOwns;

  // Call it in a method that may change the actor.
  static ListCaller Of(ActorContext& context);

  bool MayChange(EntryOwner entry) const { return owner == kProgramOwns || owner == entry; }
  // A client takes at most as many places as it leaves free.
  bool MayAdd(size_t owned, size_t free) const {
    return (owner == kProgramOwns ? 0 : owned) < free;
  }
};

inline constexpr char kEntryOfAnother[] =
    "not allowed: another caller has added this actor; only that caller or an actor can change it";

bool IsKnownType(const ClusterState& map, uint64_t type);
// Returns why no call can reach `actor`, or an empty text.
std::string WhyNotListed(const ActorId& actor, const ClusterState& map);

}  // namespace troupe
