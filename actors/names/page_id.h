// PageId: names one page of an actor's StateMaps (state_map.h). A shard stores each page like an
// actor of its own (docs/protocol.md P6.26), so a PageId can be written as an ActorId.
//
// This ActorId has the type kPageType. Its key has three parts: the id of the type of the actor
// that owns the page (8 bytes, big-endian), the number of the page (likewise), and the key of that
// actor. Nobody can call a page, because no node hosts kPageType. A page is in the shard of its
// owner, whatever ShardOf() returns for the page.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "troupe/actors/names/actor_id.h"

namespace troupe {

// The text "pages". No interface has this id, because Cap'n Proto sets the highest bit of all ids.
inline constexpr uint64_t kPageType = 0x7061676573;
inline constexpr size_t kPageKeyBytesMax = 16 + kKeyBytesMax;

// The number of the page that lists the maps of an actor. All other pages are found through it.
inline constexpr uint64_t kHeadPage = 0;

struct PageId {
  ActorId owner;
  uint64_t number = 0;

  ActorId Encode() const;
  // Returns nothing if `id` does not name a page.
  static std::optional<PageId> Decode(const ActorId& id);
};

}  // namespace troupe
