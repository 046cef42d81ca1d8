// Limits: maximum sizes in the cluster map. Apply() keeps to these limits, and decoders check them.
//
// The limits are far above sensible use. A map is sent in one frame, so it must not be larger than
// kFrameBytesMax (rpc/limits.h).
#pragma once

#include <cstddef>
#include <cstdint>

#include "troupe/rpc/limits.h"

namespace troupe {

inline constexpr size_t kNodesMax = 4096;
// The map keeps at most this many nodes that have left the cluster. If there are more, the oldest
// one is removed. Otherwise the map could grow without limit, because nodes may have random names.
inline constexpr size_t kLeftNodesKept = 64;
inline constexpr size_t kShardsMax = 65536;
inline constexpr size_t kReplicasMax = 16;
inline constexpr size_t kVotersMax = 9;
inline constexpr size_t kAddressesMax = 16;
inline constexpr size_t kRolesMax = 32;       // Roles of one node, and shard sets of the cluster.
inline constexpr size_t kTypesMax = 512;      // Actor types in the whole cluster.
inline constexpr size_t kTextBytesMax = 255;  // Length of a name, zone, role or address.
inline constexpr size_t kIsrMax = 64;         // In-sync replicas in one AlterIsr command.
inline constexpr size_t kCommandsMax = 4096;  // Commands or answers in one message.
// The outline (outline.h) of one actor type, and those of all. A field takes about 25 bytes.
inline constexpr size_t kOutlineBytesMax = 256 << 10;
inline constexpr size_t kAllOutlinesBytesMax = 2 << 20;
inline constexpr size_t kJoinRecordsMax = 64;
inline constexpr size_t kMemosMax = 1024;
inline constexpr size_t kAllMemosBytesMax = 256 << 10;  // The values of all memos together.
// Decoders refuse input that is larger than this. The largest inputs are a cluster map, and the
// state that a voter has stored on disk.
inline constexpr size_t kValueBytesMax = 32u << 20;
static_assert(kValueBytesMax >= 2 * kFrameBytesMax,
              "The state of a voter can have two values, each as large as a frame: raise "
              "kValueBytesMax");

}  // namespace troupe
