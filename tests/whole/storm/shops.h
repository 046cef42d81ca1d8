// Shops: test actors with ordinary code, and clients that check the promise of docs/guarantee.md.
//
// Their methods put the time and random ids into calls, have several effects and transactions, call
// each other in cycles, and wait for a slow service outside. Their clients have short deadlines.
// Now and then, a "bad build" lets deposits and activations throw. In the end, an operator retries
// the dead letters. Then each payment must be noted by both its ends or by none, no money may be
// made or lost, and each order must be charged once. A method may see no error that its own code
// has not caused.
//
// Shops need the simulator, because the actors, the service and the checker share memory.
#pragma once

#include "troupe/storm/workload.h"

namespace troupe::sim {

// Hosts the shops, and returns their workload.
Workload::Maker HostShops(const WorkloadPlan& plan, Registry& registry);

}  // namespace troupe::sim
