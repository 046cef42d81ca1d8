// Rounds: the values of one figure, one for each round.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "figures.h"
#include "report.h"

using Rounds = std::vector<double>;

// Divides each value by the other value of the same round.
inline Rounds Ratios(Rounds values, const Rounds& others) {
  for (size_t i = 0; i < values.size(); ++i) values[i] /= others[i];
  return values;
}

// Returns the median as a result, with the least and the greatest value as its detail.
inline Result Summary(std::string name, const Rounds& values, std::string unit,
                      std::optional<double> target = std::nullopt,
                      Result::Bound bound = Result::Bound::kAtMost) {
  return {std::move(name), Median(values), std::move(unit), target, Spread(values), bound};
}
