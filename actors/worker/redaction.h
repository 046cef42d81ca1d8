// Redaction: removes from the status and the map what only operators may see: the keys of actors,
// and all texts that can quote a key or an error. Counts stay, so nobody takes a troubled cluster
// for a healthy one.
//
// Pure.
#pragma once

#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/payload.h"

namespace troupe {

inline constexpr char kRedacted[] = "(only operators see this)";

Payload RedactStatus(const Payload& status);  // A wire::StatusFrame.
ClusterState RedactMap(ClusterState map);

}  // namespace troupe
