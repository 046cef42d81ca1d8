// WorkDone: what some nodes have done in some period, and the comparisons by which a new build is
// found to be worse. `troupe rolling-restart` and each node (build_watch.h) use the same ones.
//
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "troupe/ops/status/status_report.h"

namespace troupe {

struct WorkDone {
  std::map<std::string, CallTotals> calls;  // By method.
  std::map<std::string, WorkflowCounts> workflows;
  uint64_t new_dead_letters = 0;

  // Adds what a process has done since its start, or since an earlier answer.
  void Add(const NodeAnswer& now, const NodeAnswer& earlier = {});
};

struct BadShare {
  uint64_t bad = 0;
  uint64_t all = 0;
};
// Returns true if the share has risen by enough to matter, and by more than chance would explain. A
// service whose calls always fail now and then must be able to restart.
bool HasRisen(BadShare before, BadShare after);

struct Worsening {
  const char* sign;  // For the label of a metric, such as "slow_calls".
  std::string text;  // A sentence without a full stop.
};

// Finds workflows that fail or get stuck, and dead letters, if there are more of them than in each
// of the periods `before`. The text compares with the first one.
std::optional<Worsening> FindWorseBackgroundWork(std::span<const WorkDone* const> before,
                                                 const WorkDone& after);
// Finds a method of which most calls take several times as long as nearly all did before.
std::optional<Worsening> FindSlowerCalls(const WorkDone& before, const WorkDone& after);
// Finds a method with more undeclared errors. Refusals do not count, since a restart causes some.
std::optional<Worsening> FindMoreFailedCalls(const WorkDone& before, const WorkDone& after);

}  // namespace troupe
