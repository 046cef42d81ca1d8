// Cluster codec: encodes cluster maps, differences between two maps, and commands (cluster.capnp).
//
// Pure functions. Decoders check the limits, and then the whole map, because the bytes come from
// other nodes or from disk. The bytes are one Cap'n Proto message in standard framing. Errors:
// InvalidArgument for malformed bytes; Unimplemented for another format or an unknown command.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/cluster.capnp.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

using Bytes = std::vector<std::byte>;

Bytes Encode(const ClusterState& state);
absl::StatusOr<ClusterState> DecodeClusterState(std::span<const std::byte> bytes);

Bytes Encode(const Command& command);
absl::StatusOr<Command> DecodeCommand(std::span<const std::byte> bytes);

// The fields of a cluster map that a voter needs.
struct ClusterHeader {
  uint64_t version = 0;
  uint64_t generation = 0;
  Id128 cluster;
  std::vector<VoterId> voters;
  std::vector<VoterId> pending;
};
absl::StatusOr<ClusterHeader> DecodeClusterHeader(std::span<const std::byte> bytes);

// Encodes the difference between the map `from` and the newer map `to` of the same cluster.
Bytes Diff(const ClusterState& from, const ClusterState& to);

// Returns `base` with the difference applied. Returns FailedPrecondition if the difference does not
// start from exactly this map. The caller then asks for the whole new map.
absl::StatusOr<ClusterState> ApplyDiff(const ClusterState& base, std::span<const std::byte> diff);

// Write and read a map or a command as part of a larger message.
void Write(const ClusterState& state, wire::ClusterState::Builder out);
void Write(const Command& command, wire::Command::Builder out);
absl::StatusOr<ClusterState> Read(wire::ClusterState::Reader in);
absl::StatusOr<Command> Read(wire::Command::Reader in);

}  // namespace troupe
