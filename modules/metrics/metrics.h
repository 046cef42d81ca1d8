// Metrics: the module that adds a program's own counters, gauges and histograms to /metrics.
//
//   troupe::Metrics metrics;
//   const auto orders = metrics.AddCounter("shop_orders_total", "Orders taken.", {"country"});
//   troupe::Main(argc, argv).With<troupe::Metrics>(metrics).Host<ShopActor>().Run();
//
//   orders.With({"de"}).Add();  // In an actor, or anywhere else.
//
// The values belong to the process. They are not stored, and not undone with a call that fails.
//
// Threads: any thread may use all of this, at any time. Copies of an object share its values, and
// keep them alive. Changing a value takes no lock. Errors: throws std::invalid_argument.
#pragma once

#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/actors/module.h"
#include "troupe/metrics/metrics_text.h"

namespace troupe {

class Metrics final : public Module, public MetricsSource {
  struct Series;
  struct Family;
  struct Families;

 public:
  // Labels often come from callers, who must not fill the memory of the node or of Prometheus.
  static constexpr size_t kSeriesMax = 1000;  // Combinations of label values, for each metric.
  static constexpr size_t kLabelBytesMax = 200;

  class Counter {
   public:
    explicit Counter(std::shared_ptr<Series> series) : series_(std::move(series)) {}
    void Add(double amount = 1) const;  // The amount is finite, and not negative.

   private:
    std::shared_ptr<Series> series_;
  };

  class Gauge {
   public:
    explicit Gauge(std::shared_ptr<Series> series) : series_(std::move(series)) {}
    void Set(double value) const;
    void Add(double amount) const;

   private:
    std::shared_ptr<Series> series_;
  };

  class Histogram {
   public:
    explicit Histogram(std::shared_ptr<Series> series) : series_(std::move(series)) {}
    void Observe(double value) const;  // The value is finite.

   private:
    std::shared_ptr<Series> series_;
  };

  template <typename Metric>
  class Labelled {
   public:
    explicit Labelled(std::shared_ptr<Family> family) : family_(std::move(family)) {}
    // Takes a value for each label, in their order. Keep the result to save the search. If the
    // values are beyond the limits above, or not UTF-8, all of them become "_other", and
    // troupe_metric_overflows_total rises.
    Metric With(std::initializer_list<std::string_view> values) const {
      return Metric(Find(family_, values));
    }

   private:
    std::shared_ptr<Family> family_;
  };

  Metrics();

  // Add each metric once. Names consist of letters, digits and "_". That of a counter ends with
  // "_total". `limits` are the upper ends of a histogram's buckets, in rising order.
  using Labels = std::vector<std::string>;
  Counter AddCounter(std::string name, std::string help);
  Labelled<Counter> AddCounter(std::string name, std::string help, Labels labels);
  Gauge AddGauge(std::string name, std::string help);
  Labelled<Gauge> AddGauge(std::string name, std::string help, Labels labels);
  Histogram AddHistogram(std::string name, std::string help, std::vector<double> limits);
  Labelled<Histogram> AddHistogram(std::string name, std::string help, std::vector<double> limits,
                                   Labels labels);

  std::string Text() const;  // What these metrics add to /metrics.

 private:
  void AddMetrics(MetricsText& out) const override;
  static std::shared_ptr<Series> Find(const std::shared_ptr<Family>& family,
                                      std::initializer_list<std::string_view> values);

  const std::shared_ptr<Families> families_;
};

}  // namespace troupe
