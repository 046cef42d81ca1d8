// How a node of `troupe run` passes SIGTERM on to its keeper, instead of draining at once.
//
// The signal may have reached all nodes, and a cluster in which all nodes drain cannot save a step.
// So the launcher decides whether one node leaves or the whole run stops (RunCluster::OnNotice()).
#pragma once

#include <csignal>
#include <cstdint>

namespace troupe {

inline constexpr char kKeeperPidVariable[] = "_TROUPE_KEEPER";
inline constexpr int kNoticeSignal = SIGURG;  // Any other process ignores it.

// Takes the keeper's process id out of the environment, so that children do not inherit it.
void FindKeeper();

// Installs the handler of SIGTERM, or does nothing if FindKeeper() has found no keeper. Main sets
// the signal's action just before it creates the node, and again when the node is told to end. So
// call this after each of the two.
void PassSigtermToKeeper();

// Returns how often that handler has run. The ranks may have got the same signal.
uint64_t SigtermsOfNode();

}  // namespace troupe
