// The actor that implements a bag of tasks (bag.capnp). It stores the bag's replicated state, and
// carries out the scheduling decisions that BagBook makes.
#pragma once

#include "troupe/actors/registry.h"

namespace troupe {

void HostBags(Registry& registry);

}  // namespace troupe
