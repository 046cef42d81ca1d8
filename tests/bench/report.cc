#include "report.h"

#include <algorithm>
#include <cstdio>

#include "absl/strings/str_format.h"
#include "troupe/runtime/json_text.h"

void Report::Begin(const std::string& heading) {
  std::printf("\n%s\n", heading.c_str());
  std::fflush(stdout);
}

void Report::Say(const std::string& text) {
  std::printf("  %s\n", text.c_str());
  std::fflush(stdout);
}

void Report::Add(Result result) {
  std::string verdict;
  if (result.target) {
    verdict = absl::StrFormat("%s %-7g %s",
                              result.bound == Result::Bound::kAtMost ? "<=" : ">=", *result.target,
                              result.met() ? "met" : "MISSED");
  }
  const std::string value = result.value < 1000 ? absl::StrFormat("%.4g", result.value)
                                                : absl::StrFormat("%.0f", result.value);
  std::printf("  %-44s %10s %-8s %-17s %s\n", result.name.c_str(), value.c_str(),
              result.unit.c_str(), verdict.c_str(), result.detail.c_str());
  std::fflush(stdout);
  results_.push_back(std::move(result));
}

bool Report::all_met() const {
  return std::all_of(results_.begin(), results_.end(), [](const auto& r) { return r.met(); });
}

std::string Report::Json() const {
  using troupe::Json;
  std::vector<Json> results;
  for (const auto& r : results_) {
    const std::optional<bool> met = r.target ? std::optional(r.met()) : std::nullopt;
    results.push_back(Json::Object({{"name", r.name},
                                    {"value", r.value},
                                    {"unit", r.unit},
                                    {"target", r.target},
                                    {"met", met}}));
  }
  return Json::Object({{"results", results}}).text();
}
