// TaskRecord: all that a bag knows about one task, and the rules by which a task ends.
//
// Plain data and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "troupe/compute/bag.h"
#include "troupe/compute/bags/bag_messages.h"

namespace troupe {

// A finished run of a task that did not decide the task's outcome. A TaskRecord keeps at most one
// run of kind kUnable (could not start) for each node.
struct PastRun {
  WorkerId worker;
  RunOutcome::Kind kind;
  // The SHA-256 of the result, if the bag has votes. A liar cannot find other bytes that fit it.
  std::string digest;
};

struct TaskRecord {
  std::string input = "";
  std::vector<PastRun> runs = {};
  std::string error = "";  // Of the last run that threw or crashed.
  bool suspect = false;    // A worker has died while it held this task.
  uint64_t queued = 0;     // The task's key in BagTables::again, or 0.
  // Once this is set, all other fields are empty.
  std::optional<TaskEnd> end = std::nullopt;
};

// Adds a run to the record. Returns the end of the task if this run decides it.
std::optional<TaskEnd> AddRun(TaskRecord& record, const WorkerId& worker, RunOutcome outcome,
                              const BagOptions& options);

// Whether all present workers of a bag have tried a task, and whether all were unable to run it.
enum class TriedBy : uint8_t { kNotAll, kAll, kAllUnable };
// Returns the failure of the task if no further run can give it a result.
std::optional<TaskEnd> EndIfHopeless(const TaskRecord& record, const BagOptions& options,
                                     TriedBy tried);

// Returns how many further runs the task needs at least, including those that are under way.
size_t RunsNeeded(const TaskRecord& record, const BagOptions& options);

}  // namespace troupe
