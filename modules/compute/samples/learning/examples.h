// Examples for learning: rank 0 reads them from a file, and gives each rank its part.
#pragma once

#include <array>
#include <fstream>
#include <span>
#include <sstream>
#include <string>
#include <vector>

#include "../world.h"

namespace troupe::samples {

template <size_t kFeatures>
struct Example {
  std::array<double, kFeatures> features;
  int label;
};

// Returns `count` examples at rank 0, and none at the other ranks. Each line of the file has the
// features and the label of one example, separated by commas.
template <size_t kFeatures>
std::vector<Example<kFeatures>> ReadExamples(const std::string& path, int count) {
  if (my_rank != 0) return {};
  std::ifstream file(path);
  if (!file)
    throw std::runtime_error(
        "--data must name a file of modules/compute/samples/learning/data, got '" + path + "'");
  std::vector<Example<kFeatures>> examples(count);
  for (int i = 0; i < count; ++i) {
    std::string line;
    std::getline(file, line);
    std::istringstream fields(line);
    char comma = 0;
    for (double& feature : examples[i].features) fields >> feature >> comma;
    if (!(fields >> examples[i].label) || !(fields >> std::ws).eof()) {
      throw std::runtime_error(path + ":" + std::to_string(i + 1) + ": expected a line of " +
                               std::to_string(kFeatures + 1) + " numbers, separated by commas");
    }
  }
  return examples;
}

// Splits a range of examples among the ranks, and returns this rank's part. `all` has the examples,
// and is read only at rank 0. `wanted` is the range of indices in `all` to split.
template <typename T>
std::vector<T> ScatterExamples(const std::vector<T>& all, Share wanted) {
  const Parts parts = Parts::Of(wanted.size(), sizeof(T));
  std::vector<T> mine(Share::Of(wanted.size()).size());
  MPI_Scatterv(my_rank == 0 ? &all[wanted.first] : nullptr, parts.counts.data(),
               parts.offsets.data(), MPI_BYTE, mine.data(), parts.counts[my_rank], MPI_BYTE, 0,
               MPI_COMM_WORLD);
  return mine;
}

// Replaces an object that consists of doubles by the sum of those of all ranks.
void AddUp(auto& doubles) {
  MPI_Allreduce(MPI_IN_PLACE, &doubles, sizeof doubles / sizeof(double), MPI_DOUBLE, MPI_SUM,
                MPI_COMM_WORLD);
}

}  // namespace troupe::samples
