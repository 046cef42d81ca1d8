// How a node of `troupe run` passes SIGTERM on to its keeper, instead of draining at once.
//
// The signal may have reached all nodes, and a cluster in which all nodes drain cannot save a step.
// So the launcher decides whether one node leaves or the whole run stops (RunCluster::OnNotice()).
#pragma once

#include <csignal>

namespace troupe {

inline constexpr char kKeeperPidVariable[] = "_TROUPE_KEEPER";
inline constexpr int kNoticeSignal = SIGURG;  // Any other process ignores it.

}  // namespace troupe
