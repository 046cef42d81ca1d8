// The team functions of troupe-nas: the five kernels of the NAS Parallel Benchmarks, in class S.
//
// Source: Bailey et al., "The NAS Parallel Benchmarks", report RNR-94-007, 1994. The values for the
// verification are those of version 3.4.
#pragma once

#include "troupe/compute/rank.h"

namespace troupe::samples {

void NasEp(Rank& me);  // Embarrassingly parallel: sums of Gaussian random numbers.
void NasIs(Rank& me);  // Integer sort.
void NasCg(Rank& me);  // Conjugate gradients: an eigenvalue of a sparse matrix.
void NasMg(Rank& me);  // Multigrid: a Poisson equation in a cube.
void NasFt(Rank& me);  // Fourier transforms: a diffusion equation in a cube.

}  // namespace troupe::samples
