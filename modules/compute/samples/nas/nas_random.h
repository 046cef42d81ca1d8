// NasRandom: the random numbers of the NAS kernels, x' = 5^13 x mod 2^46.
//
// A rank can jump to any place of the sequence, so the data does not depend on the number of ranks.
// Source of all five kernels, in class S: Bailey et al., "The NAS Parallel Benchmarks", report
// RNR-94-007, 1994. The values for the verification are those of version 3.4.
#pragma once

#include <cstdint>

class NasRandom {
 public:
  // Leaves out the first `skip` numbers, in O(log skip) time.
  explicit NasRandom(uint64_t skip, uint64_t seed = 314159265) : state_(seed) {
    for (uint64_t power = kFactor; skip > 0; skip /= 2, power *= power) {
      if (skip % 2 == 1) state_ *= power;
    }
  }

  // Returns a number between 0 and 1.
  double Next() {
    state_ = state_ * kFactor % kModulus;  // An overflow drops only multiples of the modulus.
    return static_cast<double>(state_) / kModulus;
  }

 private:
  static constexpr uint64_t kFactor = 1220703125;
  static constexpr uint64_t kModulus = uint64_t{1} << 46;
  uint64_t state_;
};
