// The timed loops of two ranks. troupe and Open MPI run the same loops.
//
// `Ranks` has the functions index(), Send(number), Receive(number), Barrier(), and Sum(vector),
// which is an all-reduce in place. The loops throw std::runtime_error if a result is wrong.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

#include "../stopwatch.h"

// Returns the mean time in which 8 bytes go to the other rank and back.
template <typename Ranks>
double RoundTripSeconds(Ranks& ranks) {
  constexpr uint64_t kWarmUp = 2'000;
  constexpr uint64_t kTimed = 20'000;
  Stopwatch watch;
  for (uint64_t trip = 0; trip < kWarmUp + kTimed; ++trip) {
    if (trip == kWarmUp) watch = Stopwatch();
    uint64_t number = 0;
    if (ranks.index() == 0) ranks.Send(trip);
    ranks.Receive(number);
    if (ranks.index() == 1) ranks.Send(number);
    if (number != trip) throw std::runtime_error("a round trip has brought a wrong number");
  }
  return watch.seconds() / kTimed;
}

// Returns the mean time of an all-reduce of 16 MiB of doubles.
template <typename Ranks>
double AllReduceSeconds(Ranks& ranks) {
  constexpr int kWarmUp = 3;
  constexpr int kTimed = 20;
  std::vector<double> numbers((16 << 20) / sizeof(double), 1.0);
  for (int i = 0; i < kWarmUp; ++i) ranks.Sum(numbers);
  ranks.Barrier();
  const Stopwatch watch;
  for (int i = 0; i < kTimed; ++i) ranks.Sum(numbers);
  ranks.Barrier();
  const double seconds = watch.seconds();
  const double sum = std::ldexp(1.0, kWarmUp + kTimed);
  if (!std::all_of(numbers.begin(), numbers.end(), [sum](double x) { return x == sum; })) {
    throw std::runtime_error("an all-reduce has brought a wrong sum");
  }
  return seconds / kTimed;
}

// `loop` is "round-trip" or "all-reduce".
template <typename Ranks>
double LoopSeconds(const std::string& loop, Ranks& ranks) {
  return loop == "round-trip" ? RoundTripSeconds(ranks) : AllReduceSeconds(ranks);
}
