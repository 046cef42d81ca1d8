// What the team samples share: their options, and the check of their results.
// See docs/guide/parallel-samples.md.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "plot.h"
#include "troupe/compute/blocks.h"
#include "troupe/runtime/flags.h"

namespace troupe::samples {

// Throws FAILED, so that the whole team fails with this text.
[[noreturn]] void FailTeam(const std::string& why);

// One rank's run of a sample.
class Sample {
 public:
  // Reads the rank's arguments: --pause MS, --picture FILE, and the sample's own `flags`.
  explicit Sample(Rank& me, Flags flags = {});

  // Waits as long as --pause says. The samples call it once for each step that they save, so that
  // there is time to kill a node.
  void Pause() const;

  // Adds `value` with all its digits to the team's result. Only the value of rank 0 counts.
  void Report(const std::string& name, double value);
  // Like Report(), but fails the team if `value` differs from `expected` by more than the relative
  // error `tolerance`.
  void Verify(const std::string& name, double value, double expected, double tolerance = 0);

  bool wants_picture() const { return !picture_path_.empty(); }
  // Writes the Plot or HeatMap of rank 0, if --picture was given.
  template <typename Picture>
  void Draw(const Picture& picture) const {
    if (wants_picture() && me_.index() == 0) WritePicture(picture_path_, Svg(picture));
  }

 private:
  Rank& me_;
  int pause_ms_ = 0;
  std::string picture_path_;
  std::string result_;
};

// Returns the points (1, values[0]), (2, values[1]), and so on.
std::vector<Point> NumberedPoints(const std::vector<double>& values);

}  // namespace troupe::samples
