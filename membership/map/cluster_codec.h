// Cluster codec: encodes cluster maps, and differences between two maps (cluster.capnp).
//
// Pure functions. Decoders check the limits, and then the whole map, because the bytes come from
// other nodes or from disk. The bytes are one Cap'n Proto message in standard framing. Errors:
// InvalidArgument for malformed bytes; Unimplemented for a format level that this program does not
// know.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/cluster.capnp.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

using Bytes = std::vector<std::byte>;

Bytes Encode(const ClusterState& state);
absl::StatusOr<ClusterState> DecodeClusterState(std::span<const std::byte> bytes);

// The fields of a cluster map that a voter needs.
struct ClusterHeader {
  uint64_t version = 0;
  uint64_t generation = 0;
  Id128 cluster;
  std::vector<VoterId> voters;
  std::vector<VoterId> pending;
  uint32_t format_level = 1;
};
absl::StatusOr<ClusterHeader> DecodeClusterHeader(std::span<const std::byte> bytes);

// cluster.capnp explains the fields.
struct ClusterDifference {
  struct Change {
    ShardId id = 0;
    ShardEntry shard;
  };
  uint64_t from_version = 0;
  ClusterHeader header;
  ClusterConfig config;
  std::vector<NodeEntry> nodes;
  std::vector<std::string> gone;
  std::vector<Change> shards;
  std::optional<std::vector<HostedType>> types;
  std::optional<std::vector<RoleEntry>> roles;
  std::optional<std::vector<Bug>> bugs;
  std::optional<std::vector<Memo>> memos;
  std::optional<std::vector<JoinRecord>> joins;
};

// Encodes the difference between the map `from` and the newer map `to` of the same cluster.
Bytes Diff(const ClusterState& from, const ClusterState& to);

// Returns `base` with the difference applied. Returns FailedPrecondition if the difference does not
// start from exactly this map. The caller then asks for the whole new map.
absl::StatusOr<ClusterState> ApplyDiff(const ClusterState& base, std::span<const std::byte> diff);

// Write and read a map without its outlines, for clients. Write() is generated. Read() takes every
// format level, because a client neither stores the map nor passes it on (P10.5).
void Write(const ClusterState& state, wire::ClusterState::Builder out);
absl::StatusOr<ClusterState> Read(wire::ClusterState::Reader in);

// For the generated code.
capnp::Data::Reader ToData(const SharedOutline& from);
void ReadInto(capnp::Data::Reader in, SharedOutline& to);

// The checks that cluster.capnp names.
absl::Status CheckLevelOfMap(uint32_t level);
absl::Status CheckClusterHeader(const ClusterHeader& header);

}  // namespace troupe
