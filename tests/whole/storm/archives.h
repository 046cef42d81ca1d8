// Archives: a workload of DiskMaps, queries and erasure. Each map must have exactly the entries
// that follow from its actor's number of steps. These numbers must be linearizable, whether a call
// or a query has seen them.
#pragma once

#include "troupe/storm/workload.h"

namespace troupe::sim {

Workload::Maker HostArchives(const WorkloadPlan& plan, Registry& registry);

}  // namespace troupe::sim
