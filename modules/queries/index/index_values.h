// IndexValues: the values that one state has in the fields of one index, as bytes. These are stored
// in the entries of the index, so their form must not change.
//
// Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "capnp/dynamic.h"
#include "troupe/actors/schemas/state_index.h"

namespace troupe {

inline constexpr uint16_t kLookupMethod = 35;  // See LookupRequest in queries.capnp.
inline constexpr size_t kIndexHashBytes = 16;
// Only so many bytes of a text sort it, because they become a part of a stored key.
inline constexpr size_t kOrderedBytesMax = 128;

struct IndexValues {
  std::string by;
  std::string order;  // Has no zero byte, and sorts like the value.

  // These throw FAILED for a field that no index can have, and kj::Exception for a malformed state.
  static IndexValues Of(const StateIndex& index, capnp::DynamicStruct::Reader state);
  static std::string OrderOf(const StateIndex& index, capnp::DynamicStruct::Reader state);

  // Users may choose the values, so nobody must be able to find two with the same hash.
  std::string Hash() const;
  std::string PlaceOf(std::string_view key) const;  // Of the entry for the actor with this key.

  friend bool operator==(const IndexValues&, const IndexValues&) = default;
};

// These take a place. The number, modulo the shards of the type, selects the shard of its entry.
uint64_t ShardNumberOfPlace(std::string_view place);
std::string_view KeyOfPlace(std::string_view place);

}  // namespace troupe
