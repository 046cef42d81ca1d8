#include "troupe/metrics/metrics.h"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <map>
#include <mutex>
#include <shared_mutex>
#include <stdexcept>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr std::string_view kCounter = "counter", kGauge = "gauge", kHistogram = "histogram";

bool IsName(std::string_view name) {
  return !name.empty() && absl::ascii_isalpha(name.front()) &&
         std::ranges::all_of(name, [](char c) { return absl::ascii_isalnum(c) || c == '_'; });
}

// Prometheus refuses a whole page for one byte that is not UTF-8.
bool IsLabelValue(std::string_view value) {
  return value.size() <= Metrics::kLabelBytesMax && IsUtf8(value);
}

struct Definition {
  std::string_view kind;
  std::string name;
  std::string help;
  Metrics::Labels labels;
  std::vector<double> limits = {};

  void Expect(bool holds, const auto&... expected) const {
    if (holds) return;
    throw std::invalid_argument(
        absl::StrCat("wrong use of the metric \"", name, "\": expected ", expected...));
  }

  void Check() const {
    Expect(IsName(name), "a name of letters, digits and _ that begins with a letter");
    for (const char* taken : {"troupe_", "process_"})
      Expect(!name.starts_with(taken), "a name that does not begin with ", taken);
    for (const char* of_histograms : {"_bucket", "_count", "_sum"})
      Expect(!name.ends_with(of_histograms), "a name that does not end with ", of_histograms);
    Expect(name.ends_with("_total") == (kind == kCounter),
           "the ending _total for counters, and only for them");
    Expect(!help.empty() && IsUtf8(help), "a help text in UTF-8");
    for (const std::string& label : labels) {
      Expect(IsName(label) && label != "le" && std::ranges::count(labels, label) == 1,
             "different labels of letters, digits and _, other than le, got \"", label, "\"");
    }
    if (kind != kHistogram) return;
    Expect(!limits.empty() &&
               std::ranges::all_of(limits, [](double limit) { return std::isfinite(limit); }) &&
               std::ranges::adjacent_find(limits, std::greater_equal()) == limits.end(),
           "finite limits in rising order");
  }
};

// Lets a search for label values allocate nothing.
struct ValuesLess {
  using is_transparent = void;
  bool operator()(const auto& a, const auto& b) const {
    return std::lexicographical_compare(a.begin(), a.end(), b.begin(), b.end());
  }
};

}  // namespace

struct Metrics::Series {
  explicit Series(const Definition& of)
      : metric(of), counts(of.kind == kHistogram ? of.limits.size() + 1 : 0) {}

  const Definition& metric;
  std::atomic<double> value = 0;  // For a histogram, the sum.
  std::vector<std::atomic<uint64_t>> counts;
};

struct Metrics::Family {
  explicit Family(Definition definition) : metric(std::move(definition)) {}

  Series& Find(std::initializer_list<std::string_view> values) {
    metric.Expect(values.size() == metric.labels.size(), metric.labels.size(),
                  " label values, got ", values.size());
    {
      const std::shared_lock lock(mutex);
      if (const auto found = series.find(values); found != series.end()) return found->second;
    }
    const std::lock_guard lock(mutex);
    const bool fits = (series.size() < kSeriesMax || series.contains(values)) &&
                      std::ranges::all_of(values, IsLabelValue);
    overflows += !fits;
    Labels key = fits ? Labels(values.begin(), values.end()) : Labels(values.size(), "_other");
    return series.try_emplace(std::move(key), metric).first->second;
  }

  void Write(MetricsText& out) {
    // A series is never erased, so no event loop has to wait while the text is made.
    std::vector<std::pair<const Labels*, const Series*>> all;
    {
      const std::shared_lock lock(mutex);
      for (const auto& [values, one] : series) all.emplace_back(&values, &one);
    }
    out.Begin(metric.name, metric.kind, metric.help);
    for (const auto& [values, one] : all) {
      MetricsText::Labels labels;
      for (size_t i = 0; i < values->size(); ++i)
        labels.emplace_back(metric.labels[i], (*values)[i]);
      if (metric.kind == kHistogram) {
        const std::vector<uint64_t> counts(one->counts.begin(), one->counts.end());
        out.Add(labels, metric.limits, counts, one->value);
      } else {
        out.Add(labels, one->value);
      }
    }
  }

  const Definition metric;
  std::atomic<uint64_t> overflows = 0;
  std::shared_mutex mutex;
  std::map<Labels, Series, ValuesLess> series;
};

struct Metrics::Families {
  std::shared_ptr<Family> Add(const Definition& metric) {
    metric.Check();
    const std::lock_guard lock(mutex);
    metric.Expect(!by_name.contains(metric.name), "a new name: add a metric once, and keep it");
    return by_name[metric.name] = std::make_shared<Family>(metric);
  }

  std::mutex mutex;
  std::map<std::string, std::shared_ptr<Family>> by_name;
};

void Metrics::Counter::Add(double amount) const {
  series_->metric.Expect(std::isfinite(amount) && amount >= 0,
                         "a finite amount of at least 0, got ", amount);
  series_->value += amount;
}

void Metrics::Gauge::Set(double value) const { series_->value = value; }
void Metrics::Gauge::Add(double amount) const { series_->value += amount; }

void Metrics::Histogram::Observe(double value) const {
  const Definition& metric = series_->metric;
  metric.Expect(std::isfinite(value), "a finite value, got ", value);
  ++series_->counts[std::ranges::lower_bound(metric.limits, value) - metric.limits.begin()];
  series_->value += value;
}

Metrics::Metrics() : families_(std::make_shared<Families>()) {}

Metrics::Counter Metrics::AddCounter(std::string name, std::string help) {
  return AddCounter(name, help, {}).With({});
}
Metrics::Labelled<Metrics::Counter> Metrics::AddCounter(std::string name, std::string help,
                                                        Labels labels) {
  return Labelled<Counter>(families_->Add({kCounter, name, help, labels}));
}

Metrics::Gauge Metrics::AddGauge(std::string name, std::string help) {
  return AddGauge(name, help, {}).With({});
}
Metrics::Labelled<Metrics::Gauge> Metrics::AddGauge(std::string name, std::string help,
                                                    Labels labels) {
  return Labelled<Gauge>(families_->Add({kGauge, name, help, labels}));
}

Metrics::Histogram Metrics::AddHistogram(std::string name, std::string help,
                                         std::vector<double> limits) {
  return AddHistogram(name, help, limits, {}).With({});
}
Metrics::Labelled<Metrics::Histogram> Metrics::AddHistogram(std::string name, std::string help,
                                                            std::vector<double> limits,
                                                            Labels labels) {
  return Labelled<Histogram>(families_->Add({kHistogram, name, help, labels, limits}));
}

std::shared_ptr<Metrics::Series> Metrics::Find(const std::shared_ptr<Family>& family,
                                               std::initializer_list<std::string_view> values) {
  return {family, &family->Find(values)};
}

void Metrics::AddMetrics(MetricsText& out) const {
  const std::lock_guard lock(families_->mutex);
  for (const auto& [name, family] : families_->by_name) family->Write(out);
  out.Begin("troupe_metric_overflows_total", "counter",
            "How often the label values of a metric were replaced by _other.");
  for (const auto& [name, family] : families_->by_name) {
    if (!family->metric.labels.empty())
      out.Add({{"metric", name}}, static_cast<double>(family->overflows));
  }
}

std::string Metrics::Text() const {
  MetricsText out;
  AddMetrics(out);
  return out.Take();
}

}  // namespace troupe
