// RunTeam(): starts the team of `troupe run`, and watches it until it has ended.
#pragma once

#include "run_cluster.h"
#include "troupe/compute/team.h"
#include "troupe/runtime/host.h"

namespace troupe {

// Starts the cluster and the team, reports the team's restarts, and carries out the planned kills.
// If the cluster is lost, starts both again. Returns the status of the finished or failed team.
// Rejects with FAILED if the cluster does not start, or is lost too often. The arguments must
// outlive the task.
Task<TeamStatus> RunTeam(Host& host, const RunOptions& options, RunCluster& cluster,
                         Console& console);

}  // namespace troupe
