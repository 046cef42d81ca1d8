// Ids: numbers that identify processes, clusters, runs of nodes and shards.
//
// Ids are plain values: they can be copied, compared, hashed and printed.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <utility>

namespace troupe {

// 128 random bits that identify a process (its start-up nonce), a storage directory, a cluster or a
// client.
struct Id128 {
  uint64_t hi = 0;
  uint64_t lo = 0;

  bool IsZero() const { return hi == 0 && lo == 0; }
  std::string ToString() const;  // 32 lower-case hex digits.

  friend auto operator<=>(const Id128&, const Id128&) = default;
  template <typename H>
  friend H AbslHashValue(H h, const Id128& id) {
    return H::combine(std::move(h), id.hi, id.lo);
  }
};

// Number of one run of a node. The node gets the number when it joins the cluster. A Boot is
// unique in the cluster, and each new run of a node gets a higher one. 0 means "not joined".
using Boot = uint64_t;

// A number of each shard that rises by one with each new primary. Replicas of the shard refuse
// messages with an older epoch.
using Epoch = uint64_t;

// Number of a shard, which is a set of actors that are stored and moved together.
using ShardId = uint32_t;

}  // namespace troupe
