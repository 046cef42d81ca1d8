// Figures: statistics of a set of measurements.
#pragma once

#include <string>
#include <vector>

// Returns the quantile `at` (0 to 1) of the values: with 0.5 the median, with 0.99 the 99th
// percentile. Returns 0 if there are no values.
double Quantile(std::vector<double> values, double at);
inline double Median(std::vector<double> values) { return Quantile(std::move(values), 0.5); }
inline double Least(std::vector<double> values) { return Quantile(std::move(values), 0); }
inline double Most(std::vector<double> values) { return Quantile(std::move(values), 1); }

// Returns median, minimum and maximum as text: "12.3 [10.1..15.0]".
std::string Spread(const std::vector<double>& values);
