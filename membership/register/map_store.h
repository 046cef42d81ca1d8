// MapStore: keeps this node's cluster map, which is the newest chosen value of the register that
// the node knows.
//
// No I/O; not thread-safe. Nodes usually send each other only the differences between maps. So the
// store keeps the last few maps, to compute differences from them (P2.10). Errors:
// FailedPrecondition for the map of another cluster, and for a difference that does not start from
// this node's map (then ask for a whole map); InvalidArgument for malformed bytes.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>

#include "absl/status/statusor.h"
#include "troupe/membership/map/cluster_codec.h"
#include "troupe/membership/register/register_types.h"

namespace troupe {

class MapStore {
 public:
  const SharedMap& map() const { return map_; }     // Null before the first map.
  const ValuePtr& value() const { return value_; }  // The map as the register stores it.
  uint64_t version() const { return map_ == nullptr ? 0 : map_->version; }
  // Returns the map's entry of the process with this node name and nonce, or null if the map does
  // not list that process.
  const NodeEntry* FindProcess(const std::string& node, const Id128& nonce) const {
    const NodeEntry* entry = map_ == nullptr ? nullptr : map_->FindNode(node);
    return entry != nullptr && entry->nonce == nonce ? entry : nullptr;
  }

  // Returns the version of the previous map, or 0 if there is none.
  uint64_t former_version() const { return former_.empty() ? 0 : former_.back()->version; }

  // If `chosen` is newer than this node's map, makes it this node's map and returns true. Errors:
  // FailedPrecondition if `chosen` is the map of another cluster, or has forked from this node's.
  absl::StatusOr<bool> Adopt(const ValuePtr& chosen);

  // A map, or a difference between two maps, as it is sent to other nodes. `base` is the version
  // that the difference starts from, or 0 for a whole map.
  struct News {
    uint64_t version = 0;
    uint64_t base = 0;
    Bytes bytes;
  };
  // Returns what a node needs to catch up if its map has version `have`. `bytes` is empty if `have`
  // is the newest version.
  News NewsFor(uint64_t have) const;
  absl::StatusOr<bool> Adopt(uint64_t base, std::span<const std::byte> bytes);

 private:
  absl::StatusOr<bool> Adopt(SharedMap map, ValuePtr value);

  SharedMap map_;
  ValuePtr value_;
  std::deque<SharedMap> former_;  // Earlier maps, the oldest first.
};

}  // namespace troupe
