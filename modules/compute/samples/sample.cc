#include "sample.h"

#include <cmath>
#include <sstream>
#include <thread>

namespace troupe::samples {

Sample::Sample(int rank, const std::vector<std::string>& arguments,
               std::string (*resolve)(const std::string&))
    : rank_(rank) {
  for (size_t i = 0; i < arguments.size(); i += 2) {
    const std::string flag = arguments[i], value = i + 1 < arguments.size() ? arguments[i + 1] : "";
    std::istringstream number(value);
    if (flag == "--pause" && number >> pause_ms_ && number.eof()) continue;
    if (value.empty() || (flag != "--picture" && flag != "--data")) {
      throw std::runtime_error(
          Format("expected --pause MS, --picture FILE or --data FILE, got '%s %s'", flag, value));
    }
    (flag == "--data" ? data_path_ : picture_path_) = resolve ? resolve(value) : value;
  }
}

void Sample::Pause() const { std::this_thread::sleep_for(std::chrono::milliseconds(pause_ms_)); }

void Sample::Report(const std::string& name, double value) {
  if (rank_ == 0) result_ += Format("%s%s = %.17g", result_.empty() ? "" : ", ", name, value);
}

void Sample::Verify(const std::string& name, double value, double expected, double tolerance) {
  Report(name, value);
  if (rank_ != 0 || std::abs(value - expected) <= tolerance * std::abs(expected)) return;
  throw std::runtime_error(
      Format("wrong result: %s is %.17g, but must be %.16g (relative tolerance %g)", name, value,
             expected, tolerance));
}

std::vector<Point> NumberedPoints(const std::vector<double>& values) {
  std::vector<Point> points;
  for (double value : values) points.push_back({points.size() + 1.0, value});
  return points;
}

}  // namespace troupe::samples
