#include "troupe/http/server/metrics_text.h"

#include <charconv>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace troupe {
namespace {

std::string DigitsOf(double value) {
  char digits[400];  // Enough for any double.
  return {digits,
          std::to_chars(digits, digits + sizeof digits, value, std::chars_format::fixed).ptr};
}

}  // namespace

void MetricsText::Begin(std::string_view name, std::string_view kind, std::string_view help) {
  name_ = std::string(name);
  absl::StrAppend(&text_, "# HELP ", name_, " ", std::string(help), "\n# TYPE ", name_, " ",
                  std::string(kind), "\n");
}

void MetricsText::Add(const Labels& labels, const CallTotals& calls) {
  double count = 0;
  for (size_t i = 0; i < calls.took.size(); ++i) {
    count += static_cast<double>(calls.took[i]);
    Labels all = labels;
    all.emplace_back("le",
                     i < CallTotals::kLimits.size() ? DigitsOf(CallTotals::kLimits[i]) : "+Inf");
    Line("_bucket", all, count);
  }
  Line("_sum", labels, absl::ToDoubleSeconds(calls.all));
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
