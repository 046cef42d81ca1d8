// ObserverKey: the key by which a ref names an observer, which is an object in a client, not an
// actor of the cluster.
//
// Plain values; pure. Part of the protocol (docs/protocol.md P6.14). The key is a reserved prefix,
// followed by three little-endian numbers: the client's id (16 bytes), the worker that has the
// client's links (2 bytes), and the object's number (8 bytes). The key belongs to no shard. Keys
// that users choose cannot begin with the reserved prefix.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "troupe/runtime/ids.h"

namespace troupe {

struct ObserverKey {
  Id128 client;         // The client's id: see ObserverClient().
  uint16_t worker = 0;  // This number, modulo a node's number of workers, is the worker that has
                        // the client's link.
  uint64_t number = 0;

  std::string Encode() const;
  static std::optional<ObserverKey> Decode(std::string_view key);  // Nothing if `key` is malformed.
  std::string ToString() const;  // "observer-3@" and the client's id.

  friend bool operator==(const ObserverKey&, const ObserverKey&) = default;
};

// Returns true if the key begins with the reserved prefix.
bool IsObserverKey(std::string_view key);

// Returns `key` unchanged. Throws FAILED if `key` begins with the reserved prefix of observers,
// pools or children. Refs to observers, pools and children come from Client::Observe(), Pool() and
// ChildObjects, not from Get().
std::string_view CheckUserKey(std::string_view key);
inline std::string UserKey(std::string_view key) { return std::string(CheckUserKey(key)); }

// Returns the client id that is part of the keys of a client's observers. Everybody who has a ref
// to one of these observers knows this id. But only the client that has the secret can claim the
// id, because the id is a SHA-256 hash of the secret, cut to 128 bits.
Id128 ObserverClient(const Id128& secret);

}  // namespace troupe
