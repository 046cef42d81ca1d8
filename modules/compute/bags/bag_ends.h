// Picks the next batch of finished tasks from a bag (a set of independent tasks), for the program
// that has submitted these tasks.
//
// Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/compute/bags/bag_tables.h"

namespace troupe {

struct EndBatch {
  std::string refusal = "";
  std::vector<TaskEnd> ends = {};
  bool wait = false;  // True if `ends` is empty only because tasks have not ended yet.
};

// Returns the outcomes of ended tasks, in the order in which the tasks ended. Skips the first
// `cursor` of them.
EndBatch EndsInOrder(const BagTables& tables, uint64_t cursor);
// Returns the outcomes of up to `count` tasks, from task number `first` on. Stops at the first task
// that has not ended.
EndBatch EndsByNumber(const BagTables& tables, uint64_t first, uint64_t count);
// Returns the failed tasks whose numbers are not lower than `first`.
EndBatch FailedEnds(const BagTables& tables, uint64_t first);

}  // namespace troupe
