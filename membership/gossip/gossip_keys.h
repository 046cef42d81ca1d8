// GossipKeys: the keys with which a cluster encrypts its gossip.
//
// The first key encrypts, and all keys decrypt. So a running cluster can change its key without
// losing messages. Such a change takes three steps: add the new key at the end, move the new key to
// the front, remove the old key. All nodes must finish one step before any node begins the next.
// Keys are stored in a file, one per line. Logs show only the ids of keys.
//
// Errors: InvalidArgument. The error message names the line of the file, but never contains the
// key.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace troupe {

inline constexpr size_t kGossipKeyBytes = 32;
// The number of keys is limited, because a node tries every key on a message that no key decrypts.
inline constexpr size_t kGossipKeysMax = 8;

using GossipKey = std::array<uint8_t, kGossipKeyBytes>;

class GossipKeys {
 public:
  GossipKeys() = default;  // Without keys, gossip is not encrypted.

  // Reads a key file: one key per line, 32 bytes in base64. Blank lines and everything after a '#'
  // are skipped. There must be at least one key.
  static absl::StatusOr<GossipKeys> Parse(std::string_view file);

  absl::Status Add(const GossipKey& key);  // Adds the key at the end, to decrypt only.

  bool empty() const { return keys_.empty(); }
  const std::vector<GossipKey>& keys() const { return keys_; }
  // Returns an id for each key, for use in logs: the start of the key's hash.
  std::vector<std::string> Ids() const;

  friend bool operator==(const GossipKeys&, const GossipKeys&) = default;

 private:
  std::vector<GossipKey> keys_;
};

}  // namespace troupe
