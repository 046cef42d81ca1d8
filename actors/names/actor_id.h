// ActorId: the type and key that identify an actor. ShardOf: finds the shard to which an actor
// belongs.
//
// An ActorId can also name an observer, which is an object in a client and belongs to no shard
// (observer_key.h).
//
// Plain values. The type is the id of the Cap'n Proto interface. The key can be any bytes, up to
// kKeyBytesMax. If a key contains a text in braces, the first such text is the key's *affinity*.
// Actors whose keys have the same affinity are in the same shard, if their types have the same role
// and are kept in the same way. Actors of one shard are on the same node and event loop, so
// calls between them are fast. For example, "{cart7}/items" and "{cart7}/payment" are in one shard.
// "cart7" has no braces, so it may be in any shard.
//
// ShardOf is part of the protocol (docs/protocol.md P6.11): all nodes and clients of all versions
// must agree on it, so it never changes. Source of the hash: Aumasson and Bernstein, "SipHash: a
// fast short-input PRF", 2012.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "troupe/runtime/ids.h"

namespace troupe {

inline constexpr size_t kKeyBytesMax = 1024;  // Low, because every call contains keys.

struct ActorId {
  uint64_t type = 0;
  std::string key;

  // Returns "00000000d51c1c5f/alice", or "Counter/alice" if given the type's name (actor_name.h).
  // Bytes that cannot be printed appear as \xNN.
  std::string ToString() const;
  std::string ToString(std::string_view type_name) const;

  friend auto operator<=>(const ActorId&, const ActorId&) = default;
  template <typename H>
  friend H AbslHashValue(H h, const ActorId& id) {
    return H::combine(std::move(h), id.type, id.key);
  }
};

// Returns SipHash-2-4 of `bytes` with the key (k0, k1).
uint64_t SipHash24(uint64_t k0, uint64_t k1, std::span<const unsigned char> bytes);

// Returns the text between the first '{' of the key and the next '}'. Empty if the key has no
// affinity.
std::string_view AffinityOf(std::string_view key);

// Returns SipHash-2-4 of the type (8 bytes, little-endian) followed by the key bytes. The hash key
// is always "troupe actor key" (16 bytes of ASCII, as two little-endian halves).
uint64_t ActorKeyHash(const ActorId& actor);

// Returns ActorKeyHash. If the key has an affinity, the affinity and type 0 are hashed instead of
// the key and its type.
uint64_t PlacementHash(uint64_t type, std::string_view key);
inline uint64_t PlacementHash(const ActorId& actor) { return PlacementHash(actor.type, actor.key); }
// Returns PlacementHash modulo `shards`, which must be > 0, and never changes after the cluster is
// founded.
ShardId ShardOf(const ActorId& actor, uint32_t shards);

// Returns "{@HASH}", with 16 hexadecimal digits. An affinity of this form is not hashed again: its
// PlacementHash is HASH. So such a key can select a shard.
std::string KeyWithHash(uint64_t hash);

// Returns a key for another actor in the shard of `actor`, with any number of shards. For the name
// "items", the result is "{cart7}/items" for an actor "{cart7}", and "{@HASH}/alice/items" for
// "alice", where HASH is her ActorKeyHash.
std::string KeyBeside(const ActorId& actor, std::string_view name);

}  // namespace troupe
