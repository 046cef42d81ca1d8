// Diagnose(): checks the machines and the settings of a cluster's nodes, for `troupe doctor`.
//
// Pure. Each check gives at least one result, also if nothing is wrong. All thresholds are in
// diagnosis.cc.
#pragma once

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/ops/status/cluster_log.h"
#include "troupe/ops/status/status_report.h"

namespace troupe {

// The result of one check.
struct CheckResult {
  // kWarning: nothing is wrong yet, but something should be done. kBad: something is wrong now.
  Grade grade = Grade::kGood;
  std::string check;  // What was checked, in a word: "clocks".
  std::string text;   // What was found, and what to do if something is wrong.
};

// `here` is the time on this machine's clock when the nodes were asked for their status.
std::vector<CheckResult> Diagnose(const StatusReport& report, absl::Time here);

}  // namespace troupe
