// Backups: an operator who makes backups during a storm. Afterwards, some are restored into other
// clusters, also under faults. There the traders (traders.h) must finish all that they had under
// way, exactly once (docs/protocol.md P6.23, P6.33).
#pragma once

#include "traders.h"

namespace troupe::sim {

Workload::Maker MakeBackups(const WorkloadPlan& plan);

}  // namespace troupe::sim
