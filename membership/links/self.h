// Self: what this node is and knows about itself, shared by the parts of membership.
//
// This data changes when the node learns its cluster and its boot number. Threads: use it only on
// the control loop.
#pragma once

#include <string>
#include <vector>

#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/membership.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/version.h"

namespace troupe {

struct Self {
  Self(Machine& m, MembershipOptions o) : machine(m), host(m.control()), options(std::move(o)) {}

  Machine& machine;
  Host& host;
  const MembershipOptions options;
  const uint32_t known_level = NewestFormatLevel();

  std::string address;      // The address that others dial.
  Id128 nonce;              // Random id of this process.
  Id128 storage;            // Id of the data directory. Zero if there is none.
  std::string disk_damage;  // Why the actors stored there cannot be used yet. Else empty.
  // If this node's data directory is a copy, this is the id of the original directory. Otherwise it
  // is zero. It is also reset to zero when this process has joined as a member.
  Id128 copy_of;
  bool lost_vote = false;  // `copy_of` is this directory itself, before its vote was damaged.
  // Nonces of the processes that may have joined with the data directory, the oldest first. The
  // nonce of this process is the last.
  std::vector<Id128> nonces;
  Id128 cluster;            // Id of the cluster. Zero until it is known.
  uint64_t generation = 0;  // The generation and the version of this node's cluster map.
  uint64_t map_version = 0;
  Boot boot = 0;            // 0 until this process has joined.
  bool leaving = false;     // True once this node has begun to leave gossip, its last step.
  bool stays_down = false;  // True if this node is stopping, and so does not ask to come back.
  // When a node of another cluster last answered at the address of a node of this cluster.
  absl::Time met_other_cluster = absl::InfinitePast();
  const absl::Time started = Now();

  const std::string& name() const { return options.node; }
  absl::Time Now() const { return host.clock().Now(); }
  const Log& log() const { return host.log(); }
  // Logs that another node is not there. Nodes never start at the same moment, so this is a warning
  // only when this node has run for a minute.
  void LogAbsence(std::string_view event, std::initializer_list<LogField> fields) const {
    if (Now() - started < absl::Minutes(1)) return log().Info(event, fields);
    log().Warning(event, fields);
  }
  // The id of this process as a voter (P2.2). It stays the same as long as the voter keeps its
  // state.
  VoterId voter() const { return {options.node, storage.IsZero() ? nonce : storage}; }

  // Returns this process as one of the founders of a cluster.
  Founder AsFounder() const {
    return {name(),          nonce,         {address},       options.zone, options.roles,
            storage,         options.types, options.retires, false,        options.build,
            options.workers, known_level,   kVersion};
  }

  Introduction Introduce() const {
    Introduction out;
    out.cluster_name = options.cluster_name;
    out.cluster = cluster;
    out.generation = generation;
    out.node = options.node;
    out.nonce = nonce;
    out.boot = boot;
    out.address = address;
    out.process = machine.process();
    out.map_version = map_version;
    out.known_level = known_level;
    return out;
  }
};

}  // namespace troupe
