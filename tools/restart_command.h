// `troupe rolling-restart`: restarts the nodes of a cluster, one after the other.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Ends one node at a time, waits until it is back and every actor has all its replicas again, and
// watches it under load (rollout_judge.h). The nodes are started again by what supervises them,
// such as systemd or Kubernetes. Returns 0 when all are back, 1 if a node stays away or does harm,
// and 2 if the arguments are not valid.
int RunRestartCommand(const std::vector<std::string>& arguments);

}  // namespace troupe
