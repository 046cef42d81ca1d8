#include "plot.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <stdexcept>

namespace troupe::samples {
namespace {

// The frame of the data within a picture of 640 x 400 pixels.
constexpr double kFrameLeft = 76, kFrameRight = 616, kFrameTop = 56, kFrameBottom = 348;
constexpr int kShades = 32;  // Colours of a heat map.

std::string Escaped(const std::string& text) {
  std::string escaped;
  for (char c : text) escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : std::string(1, c);
  return escaped;
}

std::string SvgText(double x, double y, const std::string& text, const char* attributes = "") {
  return Format("<text x='%.1f' y='%.1f' %s>%s</text>\n", x, y, attributes, Escaped(text));
}

std::string SvgDocument(const std::string& title, const std::string& body) {
  return Format(
      "<svg xmlns='http://www.w3.org/2000/svg' width='640' height='400' viewBox='0 0 640 400' "
      "font-family='sans-serif' font-size='12' text-anchor='middle'>\n"
      "<rect width='640' height='400' fill='white'/>\n%s%s</svg>\n",
      SvgText(320, 24, title, "font-size='15'"), body);
}

// Converts the values of one axis to pixels.
class Ruler {
 public:
  Ruler(const Plot& plot, double Point::*value, Scale scale, double first_pixel, double last_pixel)
      : scale_(scale), first_pixel_(first_pixel), last_pixel_(last_pixel) {
    for (const Series& series : plot.series) {
      for (const Point& point : series.points) {
        if (!Shows(point.*value)) continue;
        least_ = std::min(least_, Scaled(point.*value));
        most_ = std::max(most_, Scaled(point.*value));
      }
    }
    if (least_ > most_) least_ = most_ = 0;
    const double margin = most_ > least_ ? (most_ - least_) / 30 : 1 + std::abs(most_) / 30;
    least_ -= margin;
    most_ += margin;
  }

  bool Shows(double value) const { return std::isfinite(Scaled(value)); }
  double Pixel(double value) const {
    return std::lerp(first_pixel_, last_pixel_, (Scaled(value) - least_) / (most_ - least_));
  }

  // Returns a few round values of the axis.
  std::vector<double> Ticks() const {
    const double rough = (most_ - least_) / 8;
    const double power = std::pow(10, std::floor(std::log10(rough)));
    double step = power * (rough <= 2 * power ? 2 : rough <= 5 * power ? 5 : 10);
    if (scale_ == Scale::kLog && most_ - least_ > 1.5) step = std::max(step, 1.0);
    std::vector<double> ticks;
    for (int i = 0; i < 10; ++i) {
      const double tick = (std::ceil(least_ / step) + i) * step;
      if (tick <= most_) ticks.push_back(scale_ == Scale::kLog ? std::pow(10, tick) : tick);
    }
    return ticks;
  }

 private:
  double Scaled(double value) const { return scale_ == Scale::kLog ? std::log10(value) : value; }

  Scale scale_;
  double first_pixel_, last_pixel_;
  double least_ = HUGE_VAL, most_ = -HUGE_VAL;
};

std::string SvgAxes(const Plot& plot, const Ruler& x, const Ruler& y) {
  std::string grid, texts;
  for (double tick : x.Ticks()) {
    grid += Format("M%.1f %gV%g", x.Pixel(tick), kFrameTop, kFrameBottom);
    texts += SvgText(x.Pixel(tick), kFrameBottom + 16, Format("%g", tick));
  }
  for (double tick : y.Ticks()) {
    grid += Format("M%g %.1fH%g", kFrameLeft, y.Pixel(tick), kFrameRight);
    texts += SvgText(kFrameLeft - 6, y.Pixel(tick) + 4, Format("%g", tick), "text-anchor='end'");
  }
  texts += SvgText((kFrameLeft + kFrameRight) / 2, kFrameBottom + 38, plot.x.label);
  texts += SvgText(-(kFrameTop + kFrameBottom) / 2, 18, plot.y.label, "transform='rotate(-90)'");
  return Format(
      "<path d='%s' stroke='#e4e4e4'/>\n<path d='M%g %gH%gV%gH%gz' fill='none' stroke='#888'/>\n%s",
      grid, kFrameLeft, kFrameTop, kFrameRight, kFrameBottom, kFrameLeft, texts);
}

const char* ColourOfSeries(const Plot& plot, size_t index) {
  constexpr std::array kColours = {"#0072b2", "#d55e00", "#009e73", "#cc79a7",
                                   "#e69f00", "#56b4e9", "#7b4173", "#777777"};
  if (plot.series[index].style == Series::Style::kCrosses) return "black";
  return kColours[index % kColours.size()];
}

std::string SvgSeries(const Series& series, const char* colour, const Ruler& x, const Ruler& y) {
  std::string path;
  for (const Point& point : series.points) {
    if (!x.Shows(point.x) || !y.Shows(point.y)) continue;
    const bool joined = series.style == Series::Style::kLine && !path.empty();
    path += Format("%c%.1f %.1f", joined ? 'L' : 'M', x.Pixel(point.x), y.Pixel(point.y));
    if (series.style == Series::Style::kDots) path += "h0";
    if (series.style == Series::Style::kCrosses) path += "m-5-5l10 10m0-10l-10 10";
  }
  return Format(
      "<path d='%s' fill='none' stroke='%s' stroke-width='%d' stroke-linecap='round' "
      "stroke-linejoin='round'/>\n",
      path, colour, series.style == Series::Style::kDots ? 5 : 2);
}

std::string SvgLegend(const Plot& plot) {
  std::string names;
  for (size_t i = 0; i < plot.series.size(); ++i) {
    if (plot.series[i].name.empty()) continue;
    const bool crosses = plot.series[i].style == Series::Style::kCrosses;
    names += Format("<tspan dx='12' fill='%s'>%s %s</tspan>", ColourOfSeries(plot, i),
                    crosses ? "&#215;" : "&#9679;", Escaped(plot.series[i].name));
  }
  return Format("<text x='320' y='%g'>%s</text>\n", kFrameTop - 9, names);
}

// Returns a colour from dark blue (0) through red to light yellow (kShades - 1).
std::string ColourOfShade(int shade) {
  constexpr double kStops[5][3] = {
      {10, 10, 60}, {100, 30, 130}, {200, 60, 90}, {250, 150, 30}, {255, 245, 170}};
  const double place = 4.0 * shade / (kShades - 1);
  const int stop = std::min(static_cast<int>(place), 3);
  std::string colour = "#";
  for (int i = 0; i < 3; ++i) {
    const double part = std::lerp(kStops[stop][i], kStops[stop + 1][i], place - stop);
    colour += Format("%02x", static_cast<int>(part));
  }
  return colour;
}

// Returns one SVG path for each colour of the heat map. Adjacent cells of a row that have the same
// colour are drawn as one line, so that the file stays small.
std::array<std::string, kShades> PathsOfShades(const HeatMap& map, double least, double most) {
  const auto shade_of = [&](size_t cell) {
    if (!std::isfinite(map.values[cell])) return -1;
    const double part = most > least ? (map.values[cell] - least) / (most - least) : 0;
    return static_cast<int>(std::lround(part * (kShades - 1)));
  };
  std::array<std::string, kShades> paths;
  for (size_t first = 0, end = 0; first < map.values.size(); first = end) {
    const int shade = shade_of(first);
    do {
      ++end;
    } while (end < map.values.size() && end % map.columns != 0 && shade_of(end) == shade);
    if (shade < 0) continue;
    paths[shade] += Format("M%zu %zuh%zu", first % map.columns, first / map.columns, end - first);
  }
  return paths;
}

}  // namespace

std::string Svg(const Plot& plot) {
  const Ruler x(plot, &Point::x, plot.x.scale, kFrameLeft, kFrameRight);
  const Ruler y(plot, &Point::y, plot.y.scale, kFrameBottom, kFrameTop);
  std::string body = SvgAxes(plot, x, y) + SvgLegend(plot);
  for (size_t i = 0; i < plot.series.size(); ++i) {
    body += SvgSeries(plot.series[i], ColourOfSeries(plot, i), x, y);
  }
  return SvgDocument(plot.title, body);
}

std::string Svg(const HeatMap& map) {
  double least = HUGE_VAL, most = -HUGE_VAL;
  for (double value : map.values) {
    if (!std::isfinite(value)) continue;
    least = std::min(least, value);
    most = std::max(most, value);
  }
  if (map.columns == 0 || least > most) return SvgDocument(map.title, "");

  const double columns = map.columns, rows = std::ceil(map.values.size() / columns);
  const double cell = std::min(500 / columns, 340 / rows);
  const double left = 280 - cell * columns / 2, top = 212 - cell * rows / 2;
  const double bar_left = left + cell * columns + 16;
  std::string cells, bar;
  const auto paths = PathsOfShades(map, least, most);
  for (int shade = 0; shade < kShades; ++shade) {
    const std::string colour = ColourOfShade(shade);
    cells += Format("<path stroke='%s' d='%s'/>\n", colour, paths[shade]);
    bar += Format("<path fill='%s' d='M%.0f %dh14v7h-14z'/>\n", colour, bar_left, 302 - 6 * shade);
  }
  return SvgDocument(
      map.title,
      Format("<g shape-rendering='crispEdges'><g transform='translate(%g %g) scale(%g)'>\n"
             "%s</g>\n%s</g>\n",
             left, top + cell / 2, cell, cells, bar) +
          SvgText(bar_left + 19, 124, Format("%.4g", most), "text-anchor='start'") +
          SvgText(bar_left + 19, 309, Format("%.4g", least), "text-anchor='start'") +
          SvgText(-212, bar_left + 32, map.label, "transform='rotate(-90)'"));
}

void WritePicture(const std::string& path, const std::string& svg) {
  std::string temporary = path + ".XXXXXX";
  const int file = mkstemp(temporary.data());
  const bool written = file >= 0 && write(file, svg.data(), svg.size()) == std::ssize(svg) &&
                       fchmod(file, 0644) == 0 && rename(temporary.c_str(), path.c_str()) == 0;
  const int error = errno;
  if (file >= 0) close(file);
  if (written) return;
  if (file >= 0) unlink(temporary.c_str());
  throw std::runtime_error("cannot write the picture " + path + ": " + strerror(error));
}

}  // namespace troupe::samples
