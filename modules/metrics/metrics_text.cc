#include "troupe/metrics/metrics_text.h"

#include <charconv>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace troupe {
namespace {

std::string DigitsOf(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  char digits[400];  // Enough for any double.
  return {digits,
          std::to_chars(digits, digits + sizeof digits, value, std::chars_format::fixed).ptr};
}

}  // namespace

void MetricsText::Begin(std::string_view name, std::string_view kind, std::string_view help) {
  name_ = std::string(name);
  const auto escaped = absl::StrReplaceAll(std::string(help), {{"\\", "\\\\"}, {"\n", "\\n"}});
  absl::StrAppend(&text_, "# HELP ", name_, " ", escaped, "\n# TYPE ", name_, " ",
                  std::string(kind), "\n");
}

void MetricsText::Add(const Labels& labels, std::span<const double> limits,
                      std::span<const uint64_t> counts, double sum) {
  double count = 0;
  for (size_t i = 0; i < counts.size(); ++i) {
    count += static_cast<double>(counts[i]);
    Labels all = labels;
    all.emplace_back("le", i < limits.size() ? DigitsOf(limits[i]) : "+Inf");
    Line("_bucket", all, count);
  }
  Line("_sum", labels, sum);
  Line("_count", labels, count);
}

void MetricsText::Line(std::string_view suffix, const Labels& labels, double value) {
  absl::StrAppend(&text_, name_, std::string(suffix));
  const char* separator = "{";
  for (const auto& [name, text] : labels) {
    const auto escaped = absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}});
    absl::StrAppend(&text_, separator, std::string(name), "=\"", escaped, "\"");
    separator = ",";
  }
  absl::StrAppend(&text_, labels.empty() ? " " : "} ", DigitsOf(value), "\n");
}

}  // namespace troupe
