// IndexMemo: what the cluster map says about one index of an actor type (modules/queries/README.md
// I3). IndexStanding: whether that index is kept and complete, according to one map.
//
// Plain values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

struct IndexMemo {
  uint64_t number = 0;             // Changes whenever the index must be built again.
  uint64_t complete = 0;           // The last edition that all shards have filled.
  std::vector<Boot> keepers = {};  // The members whose programs declare the index.

  // `index` is StateIndex::id.
  static std::string KeyOf(uint64_t type, uint64_t index);
  static std::string PrefixOf(std::optional<uint64_t> type);  // Nothing stands for all types.
  static std::vector<uint64_t> IndexesOf(uint64_t type, const ClusterState& map);  // With a memo.
  static IndexMemo Decode(std::string_view bytes);
  std::string Encode() const;
};

struct IndexStanding {
  enum class Stage : uint8_t {
    kOldFormat,  // The cluster's format level has no indexes.
    kHeld,       // The cluster waits for `troupe release`.
    kNotKept,    // The program of the node `lacking` could change states without telling the index.
    kFilling,
    kComplete,
  };
  Stage stage = Stage::kNotKept;
  // Names the index's entries since the last event that may have made them wrong. No edition ever
  // comes back. It is 0 before kFilling, and otherwise below 2^63.
  uint64_t edition = 0;
  std::string lacking = {};

  static IndexStanding Of(const ClusterState& map, uint64_t type, uint64_t index);
  std::string Describe() const;  // Continues a sentence such as "the index ...".
};

// Returns a number that rises whenever a shard of this type is lost, begins again, or has its fork
// settled.
uint64_t LossesOfType(uint64_t type, const ClusterState& map);

// Updates the memos for a process that has just become a member, and hosts `types`.
void NoteIndexesOf(Boot joined, const std::vector<HostedType>& types, ClusterState& map);

}  // namespace troupe
