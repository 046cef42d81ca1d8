// MetricsText: writes figures in the text format of Prometheus, version 0.0.4, which monitoring
// systems read from a node at /metrics. It checks no names: for that, see metrics.h.
//
//   MetricsText text;
//   text.Begin("troupe_actors", "gauge", "Actors that are active on this node.");
//   text.Add({{"type", "Counter"}}, 5);
//   return text.Take();
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {

class MetricsText {
 public:
  using Labels = std::vector<std::pair<std::string_view, std::string>>;

  // Begins a metric. `kind` is "counter", "gauge" or "histogram".
  void Begin(std::string_view name, std::string_view kind, std::string_view help);
  // Adds a value of the metric that was begun last.
  void Add(const Labels& labels, double value) { Line("", labels, value); }
  // Adds the values of a histogram: `counts` has one for each limit, and one for all above.
  void Add(const Labels& labels, std::span<const double> limits, std::span<const uint64_t> counts,
           double sum);
  // A metric with one value.
  void Add(std::string_view name, std::string_view kind, std::string_view help, double value) {
    Begin(name, kind, help);
    Add(Labels(), value);
  }
  std::string Take() { return std::move(text_); }

 private:
  void Line(std::string_view suffix, const Labels& labels, double value);

  std::string name_;
  std::string text_;
};

// A second base class for a Module, or a NodeExtension that serves actors, which adds to /metrics.
class MetricsSource {
 public:
  virtual void AddMetrics(MetricsText& out) const = 0;  // Called on the control loop.

 protected:
  ~MetricsSource() = default;
};

}  // namespace troupe
