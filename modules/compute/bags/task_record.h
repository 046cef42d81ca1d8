// TaskRecord: all that a bag knows about one task, and the rules by which a task ends.
//
// Plain data and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/compute/bag.h"
#include "troupe/compute/bags/bag_messages.h"

namespace troupe {

// A finished run of a task that did not decide the task's outcome. A TaskRecord keeps at most one
// run of kind kUnable (could not start) for each node.
struct PastRun {
  WorkerId worker;
  RunOutcome::Kind kind;
  // The SHA-256 of the run's result, if the bag compares the results of several workers (voting).
  // The hash is cryptographic, so a cheating worker cannot make a wrong result match it.
  std::string digest;
};

// Never returns 0.
uint64_t SumOfTaskInput(std::string_view input, SameInput same);

struct TaskRecord {
  // Returns 0 for a task that has ended under 1.0.0-rc.1, which kept no sum.
  uint64_t SumOfInput() const {
    return input_sum != 0 || end ? input_sum : SumOfTaskInput(input, SameInput::kBytes);
  }

  std::string input = "";
  std::vector<PastRun> runs = {};
  std::string error = "";  // Of the last run that threw or crashed.
  uint64_t queued = 0;     // The task's key in BagTables::again, or 0.
  // The final outcome of the task. Once it is set, the fields above are empty.
  std::optional<TaskEnd> end = std::nullopt;
  uint64_t input_sum = 0;  // 0 as long as it follows from the bytes of `input`.
};

// Adds a finished run to the record. If this run settles the task, returns the task's final
// outcome: a result or a failure.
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
