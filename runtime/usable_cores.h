// UsableCores(): how many threads of this process can run at once.
#pragma once

#include <cstddef>

namespace troupe {

// Returns the number of cores on which this process may run, or the CPU quota of its control group,
// rounded up, if that is less.
size_t UsableCores();

}  // namespace troupe
