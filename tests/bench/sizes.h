// Sizes and times that several benchmarks have in common.
#pragma once

#include "absl/time/time.h"

inline constexpr int kNodes = 3;
inline constexpr absl::Duration kStartLimit = absl::Seconds(30);  // For the start of a cluster.

// The number and the length of the rounds that a benchmark measures, first for a full run and then
// for a run with --quick.
inline constexpr int kRounds = 11;
inline constexpr double kRoundSeconds = 0.3;
inline constexpr int kQuickRounds = 3;
inline constexpr double kQuickSeconds = 0.1;
