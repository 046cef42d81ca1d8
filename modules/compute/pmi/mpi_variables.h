// The variables of the environment by which MPICH and Open MPI find troupe, and suit it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/compute/pmi/pmi_job.h"

namespace troupe {

inline constexpr char kPmiSocketVariable[] = "PMI_FD";

enum class SumOrder : uint8_t { kFastest, kFixed };  // See TeamOptions::fixed_sums.

// Returns them as NAME=VALUE. Leaves out each setting that this process's environment has already,
// so that the user's choice counts. `key` is a secret that all ranks of the epoch share.
std::vector<std::string> MpiVariables(const PmiJob& job, int rank, SumOrder sums,
                                      const std::string& key);

}  // namespace troupe
