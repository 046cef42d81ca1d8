// WorkerReport, WorkerOrders: the one call by which a worker gets tasks and returns results.
//
// A ticket names one lease: one task at one worker. Tickets are never used twice in a bag. So a
// report that arrives twice changes nothing. Each report lists all tickets that the worker holds.
// If the bag has further leases for the worker, an answer was lost, and the bag sends them again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/compute/task_process.h"

namespace troupe {

// A worker holds at most this many tasks of one bag. That is enough to hide the time of a call even
// for empty tasks. A volunteer holds fewer, because there may be thousands of volunteers.
inline constexpr size_t kNodeLeasesMax = 1024;
inline constexpr size_t kVolunteerLeasesMax = 256;
// A call takes no further inputs or results once it carries this many bytes.
inline constexpr size_t kBagBatchBytes = 1 << 20;
// The most tasks that one call may add or read. The limit keeps each call to the bag's actor short.
inline constexpr size_t kBagBatchTasks = 2048;
inline constexpr size_t kTaskErrorBytesMax = 1024;  // Longer texts are cut.

struct WorkerId {
  std::string name;
  bool volunteer = false;
  friend bool operator==(const WorkerId&, const WorkerId&) = default;
};

// Returns why a volunteer cannot have this name, or an empty text if it can.
std::string WhyNoVolunteerName(std::string_view name);

struct WorkerReport {
  struct Finished {
    uint64_t ticket;
    RunOutcome outcome;
  };
  WorkerId worker;
  uint64_t session = 0;  // The boot number of a node, or a random number for a volunteer.
  uint64_t bag = 0;      // The id of the bag, as far as the worker knows it.
  std::vector<uint64_t> held = {};  // The tickets that the worker holds, without `finished`.
  std::vector<Finished> finished = {};
  size_t more = 0;       // How many further tasks the worker wants.
  size_t nodes = 0;      // From a node: how many nodes can run tasks.
  bool leaving = false;  // The worker gives all its tasks back.
};

struct WorkerOrders {
  struct Given {
    uint64_t ticket;
    uint64_t number;
    std::string input;
  };
  std::string refusal;  // If not empty, the worker must drop all tasks of this bag.
  // The id of the bag. If the worker's report had another id, the bag has ignored the report. It
  // then sends no tasks, only these three of its options.
  uint64_t bag = 0;
  std::string function;
  std::string common;
  absl::Duration time_limit;

  std::vector<Given> tasks;
  std::vector<uint64_t> dropped;  // Held tickets whose results the bag does not want any more.
  absl::Duration ask_again;       // The worker must report again after this time at the latest.
};

}  // namespace troupe
