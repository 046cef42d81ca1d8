// ClientMaps: decides when a worker sends a newer map to its clients.
//
// Does no I/O and reads no clock. Not thread-safe. A node that joins or comes back
// causes hundreds of versions. If every node sent each to every client, clients would have no time
// for anything else. So a map goes out soon only if a client could otherwise wait for a node that
// does not answer. Other maps wait until the changes pause. If a primary has handed over, it sends
// calls back, and the client then asks one node for the newest routes, and gets them at once.
#pragma once

#include <optional>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class ClientMaps {
 public:
  static constexpr absl::Duration kRouteInterval = absl::Milliseconds(100);
  static constexpr absl::Duration kPause = absl::Milliseconds(500);
  static constexpr absl::Duration kOtherInterval = absl::Seconds(5);  // If there is no pause.

  // Takes a newer map. `before` is the previous map, or null if `map` is the first one.
  void OnMap(const ClusterState* before, const ClusterState& map);
  // Returns true if the newest map must be sent to all clients now.
  bool TakeDue(absl::Time now);
  // Returns true if a client with map version `have` needs the newest map to know where calls must
  // go.
  bool IsNewsFor(uint64_t have) const { return have < routes_version_; }

 private:
  uint64_t routes_version_ = 0;  // Version of the last map that changed the routes of calls.
  // How long to wait after `sent_` before the newest map is sent. Infinite if the newest map was
  // sent already.
  absl::Duration interval_ = absl::InfiniteDuration();
  absl::Time sent_ = absl::UnixEpoch();  // When the last map was sent.
  std::optional<absl::Time> changed_;    // When TakeDue() first saw the newest map.
};

}  // namespace troupe
