// The team functions of troupe-heat. In both, each rank holds a strip of a square grid, and
// exchanges the rows at its edges with its neighbours.
#pragma once

#include "troupe/compute/rank.h"

namespace troupe::samples {

// Solves the heat equation on a plate, until the temperatures no longer change.
void Heat(Rank& me);

// The stencil of the Parallel Research Kernels (Van der Wijngaart and Mattson, 2014).
void Stencil(Rank& me);

}  // namespace troupe::samples
