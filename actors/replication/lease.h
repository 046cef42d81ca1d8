// GrantsGiven: the read leases that one replica has granted to primaries of its shard.
//
// Does no I/O and reads no clock. By a lease, a replica promises not to serve as primary for some
// time, so that the present primary can answer reads alone. The replica that grants a lease counts
// the full length of the lease, from when the replica received the request. The primary counts only
// 90 % of this length, from when it sent the request (docs/protocol.md P4.1). So the primary stops
// relying on a lease before the other replica stops waiting for it, even if their clocks run at
// speeds that differ by a few percent. Source: Gray and Cheriton, "Leases: an efficient
// fault-tolerant mechanism", 1989.
#pragma once

#include <algorithm>
#include <map>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// The times of one kind of lease. `lease` is ReplicaOptions::lease.
struct LeaseTimes {
  static LeaseTimes Long(absl::Duration lease) { return {lease, lease * 0.9, lease / 3}; }
  static LeaseTimes Short(absl::Duration lease) { return {lease / 2, lease * 0.45, lease / 5}; }

  absl::Duration granted;  // How long the granting replica keeps its promise.
  absl::Duration counted;  // How long the primary relies on the lease.
  absl::Duration renewal;  // The time between two heartbeats.
};

class GrantsGiven {
 public:
  void Note(absl::Time now, ReplicaId primary, Epoch epoch, absl::Time until) {
    std::erase_if(grants_, [now](const auto& grant) { return grant.second.until < now; });
    Grant& kept = grants_[primary];
    kept = {std::max(kept.until, until), std::max(kept.epoch, epoch)};
  }

  // Forgets the read leases that this replica granted to the former primary `boot` (a process id)
  // in epochs before `epoch`. That primary had died or handed over the shard before `epoch` began,
  // so it no longer uses them (P4.3). Leases of later epochs stay, because the same process may
  // have become primary again.
  void Void(ReplicaId boot, Epoch epoch) {
    const auto grant = grants_.find(boot);
    if (grant == grants_.end()) return;
    if (grant->second.epoch < epoch) grants_.erase(grant);
  }

  // Returns the time until which a new primary must wait before it serves. By then the leases of
  // all earlier primaries other than `self` have ended.
  absl::Time WaitUntil(ReplicaId self) const {
    absl::Time wait = absl::InfinitePast();
    for (const auto& [primary, grant] : grants_) {
      if (primary != self) wait = std::max(wait, grant.until);
    }
    return wait;
  }

 private:
  struct Grant {
    absl::Time until = absl::InfinitePast();
    Epoch epoch = 0;  // The last epoch in which the lease was granted.
  };
  std::map<ReplicaId, Grant> grants_;
};

}  // namespace troupe
