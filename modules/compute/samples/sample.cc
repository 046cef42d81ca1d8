#include "sample.h"

#include <cmath>

#include "absl/strings/str_format.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/runtime/host.h"

namespace troupe::samples {

void FailTeam(const std::string& why) {
  kj::throwFatalException(
      kj::Exception(kj::Exception::Type::FAILED, __FILE__, __LINE__, kj::str(why.c_str())));
}

Sample::Sample(Rank& me, Flags flags) : me_(me) {
  flags.Number("pause", pause_ms_, {0, 60'000}, "Milliseconds to wait at each saved step.");
  flags.Text("picture", "FILE", picture_path_, "Writes a picture of the result, as SVG.");
  const absl::Status read = flags.Read(me.arguments());
  if (!read.ok()) FailTeam(std::string(read.message()));
  if (wants_picture()) picture_path_ = SharedPath(picture_path_);
}

void Sample::Pause() const {
  if (pause_ms_ > 0) me_.Sleep(absl::Milliseconds(pause_ms_));
}

void Sample::Report(const std::string& name, double value) {
  if (me_.index() != 0) return;
  absl::StrAppendFormat(&result_, "%s%s = %.17g", result_.empty() ? "" : ", ", name, value);
  me_.SetResult(result_);
}

void Sample::Verify(const std::string& name, double value, double expected, double tolerance) {
  const bool right = std::abs(value - expected) <= tolerance * std::abs(expected);
  if (me_.index() == 0 && !right) {
    FailTeam(absl::StrFormat("wrong result: %s is %.17g, but must be %.16g (relative tolerance %g)",
                             name, value, expected, tolerance));
  }
  Report(name, value);
}

std::vector<Point> NumberedPoints(const std::vector<double>& values) {
  std::vector<Point> points;
  for (double value : values) points.push_back({points.size() + 1.0, value});
  return points;
}

}  // namespace troupe::samples
