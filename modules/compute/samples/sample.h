// Sample: the options of one rank of a sample, and the check of its results.
// Errors: std::runtime_error. See modules/compute/docs/parallel-samples.md.
#pragma once

#include <stdexcept>
#include <string>
#include <vector>

#include "plot.h"

namespace troupe::samples {

class Sample {
 public:
  // Reads --pause MS, --picture FILE and --data FILE. Each file passes `resolve`, if that is given.
  Sample(int rank, const std::vector<std::string>& arguments,
         std::string (*resolve)(const std::string&) = nullptr);

  // Waits as long as --pause says. The samples call it once for each step that they save, so that
  // there is time to kill a node.
  void Pause() const;

  // Adds `value` with all its digits to the result. Only the value of rank 0 counts.
  void Report(const std::string& name, double value);
  // Like Report(), but throws if the relative error of `value` is greater than `tolerance`.
  void Verify(const std::string& name, double value, double expected, double tolerance = 0);
  const std::string& result() const { return result_; }

  const std::string& data_path() const { return data_path_; }
  // Writes the Plot or HeatMap of rank 0, if --picture was given.
  void Draw(const auto& picture) const {
    if (!picture_path_.empty() && rank_ == 0) WritePicture(picture_path_, Svg(picture));
  }

 private:
  int rank_, pause_ms_ = 0;
  std::string picture_path_, data_path_, result_;
};

// Returns the points (1, values[0]), (2, values[1]), and so on.
std::vector<Point> NumberedPoints(const std::vector<double>& values);

}  // namespace troupe::samples
