// PoolKey: the key of a ref that refers to a pool, not to a single actor. A pool consists of
// interchangeable objects of one type, which have no state.
//
// Plain values; pure. Part of the protocol (docs/protocol.md P6.18). The key is a reserved prefix
// and a number (8 bytes, little-endian), which spreads the calls over nodes and event loops. In a
// ref, the number is 0. When the ref is called, each call gets another number. No shard contains
// such a key, and users cannot choose one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

// A call with this number goes to a node with the newest schema of the type.
inline constexpr uint64_t kToNewestSchema = UINT64_MAX;

std::string PoolKey(uint64_t number = 0);

// Returns true if the key begins with the reserved prefix.
bool IsPoolKey(std::string_view key);

std::optional<uint64_t> NumberOfPoolKey(std::string_view key);  // Nothing if `key` is malformed.

}  // namespace troupe
