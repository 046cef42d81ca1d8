// Pictures for the samples: plots and heat maps as SVG files, which any browser shows.
//
//   Plot plot{.title = "Error", .x = {"iteration"}, .y = {"error", Scale::kLog}};
//   plot.series.push_back({.points = {{1, 0.5}, {2, 0.01}, {3, 0.0002}}});
//   WritePicture("error.svg", Svg(plot));
#pragma once

#include <cstdio>
#include <string>
#include <vector>

namespace troupe::samples {

// Like sprintf(), but %s also takes a std::string.
inline const char* ForPrintf(const std::string& text) { return text.c_str(); }
auto ForPrintf(auto value) { return value; }
std::string Format(const char* format, const auto&... values) {
  std::string text(std::snprintf(nullptr, 0, format, ForPrintf(values)...), ' ');
  std::snprintf(text.data(), text.size() + 1, format, ForPrintf(values)...);
  return text;
}

enum class Scale { kLinear, kLog };

struct Axis {
  std::string label;
  Scale scale = Scale::kLinear;  // With kLog, the plot leaves out points that are not above 0.
};

struct Point {
  double x;
  double y;
};

struct Series {
  enum class Style { kLine, kDots, kCrosses };
  std::string name = "";  // For the legend. A series without a name is not in the legend.
  std::vector<Point> points = {};
  Style style = Style::kLine;
};

// Each series gets a colour of its own. Crosses are black.
struct Plot {
  std::string title;
  Axis x;
  Axis y;
  std::vector<Series> series = {};
};

// A grid of square cells whose colours show their values.
struct HeatMap {
  std::string title;
  std::string label;  // What the values mean.
  size_t columns;
  std::vector<double> values;  // Row by row, from the top. A NaN leaves its cell white.
};

std::string Svg(const Plot& plot);
std::string Svg(const HeatMap& map);

// Writes a temporary file and renames it, so that `path` never has half a picture, even if a node
// dies or two runs write at once. Throws if the file cannot be written.
void WritePicture(const std::string& path, const std::string& svg);

}  // namespace troupe::samples
