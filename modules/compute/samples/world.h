// What the MPI samples share: their part of MPI_COMM_WORLD, their saved steps, and their main().
#pragma once

#include <mpi.h>
#if __has_include(<troupe_checkpoints.h>)
#include <troupe_checkpoints.h>
#endif

#include <cstdint>
#include <iostream>
#include <numeric>
#include <ranges>
#include <span>

#include "sample.h"

using namespace troupe::samples;

inline int my_rank, ranks;  // Set by RunSample().

// The share of one rank in some items, such as the rows of a grid: `first` to `end` - 1.
struct Share {
  static Share Of(int items, int rank = my_rank) {
    return {int(int64_t{items} * rank / ranks), int(int64_t{items} * (rank + 1) / ranks)};
  }
  auto items() const { return std::views::iota(first, end); }
  bool Has(int item) const { return first <= item && item < end; }
  int size() const { return end - first; }

  int first, end;
};

// The counts and offsets of a collective in which the parts of the ranks follow each other.
struct Parts {
  // The parts are the shares in `items`, of which each has so many `elements`.
  static Parts Of(int items, int elements = 1) {
    std::vector<int> sizes(ranks);
    for (int rank = 0; rank < ranks; ++rank) sizes[rank] = Share::Of(items, rank).size() * elements;
    return Parts(sizes);
  }
  explicit Parts(const std::vector<int>& sizes) : counts(sizes), offsets(ranks) {
    std::exclusive_scan(counts.begin(), counts.end(), offsets.begin(), 0);
  }

  std::vector<int> counts, offsets;
};

#ifdef TROUPE_MPI
// Names the arrays that Save() saves, which must not move. Returns the step at which to go on.
int Restore(auto&&... arrays) {
  int id = 0;
  (MPIX_Protect(id++, std::data(arrays), std::span(arrays).size_bytes()), ...);
  int64_t step = 0;
  MPIX_Restore(&step);
  return step;
}
inline void Save(int step) { MPIX_Save(step); }
#else
int Restore(auto&&...) { return 0; }
inline void Save(int) {}
#endif

inline int RunSample(int argc, char** argv, void (*compute)(Sample&)) try {
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &my_rank);
  MPI_Comm_size(MPI_COMM_WORLD, &ranks);
  Sample sample(my_rank, {argv + 1, argv + argc});
  compute(sample);
  if (my_rank == 0) std::cout << sample.result() << std::endl;
  return MPI_Finalize();
} catch (const std::exception& error) {
  std::cerr << error.what() << std::endl;
  return MPI_Abort(MPI_COMM_WORLD, 1);
}
