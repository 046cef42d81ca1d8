// Findings: what is wrong with a cluster, in sentences for people, the worst first.
//
// Pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/ops/status/cluster_log.h"
#include "troupe/ops/status/status_report.h"

namespace troupe {

struct Finding {
  Grade grade = Grade::kGood;
  std::string text;         // A sentence without a full stop.
  std::string advice = {};  // What would help, as a sentence without a full stop. May be empty.
  // How long ago the problem began. Not set if no node remembers that.
  std::optional<absl::Duration> since = std::nullopt;
};

// Always returns at least one finding. If nothing is wrong, this finding says so.
std::vector<Finding> FindingsOf(const StatusReport& report);

// Returns the worst finding in one or two sentences: what is wrong, since when, and what would
// help.
std::string Summary(const StatusReport& report);

}  // namespace troupe
