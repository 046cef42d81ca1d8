// Points: an archiver that follows the cluster during a storm, and is killed now and then
// (modules/archive/README.md A1 to A6).
//
// Each point must equal the shards, have all that was answered before it, and have no effect
// without its cause. After the storm, points must come again, and equal a backup. Some storms then
// restore a point like a backup (backups.h).
#pragma once

#include "troupe/storm/workload.h"

namespace troupe::sim {

// Looks into the nodes, and so needs a SimTestbed.
Workload::Maker MakePoints(const WorkloadPlan& plan);

}  // namespace troupe::sim
