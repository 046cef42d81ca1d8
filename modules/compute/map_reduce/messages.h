// What the driver of a MapReduce job and its tasks tell each other.
//
// A job is one bag. Its tasks are, in this order:
//
//   plan     Lists the files, cuts them into splits, and samples the keys. Makes the plan.
//   map      Reads one split. Makes a blob on its own node whenever its memory is full, and at the
//            end. Such a blob, a run, has a sorted section for each part.
//   index    Reads the table of sections of each run. Makes the index, or reports all lost runs.
//   reduce   Merges one section of each run. Makes the blobs of one part of the job's output, or
//            reports a lost run.
//
// After a report of a loss, the driver begins a new round, with only the tasks whose outputs are
// missing. The driver decides by the results of tasks alone. So a driver that starts again comes to
// the same decisions, and finds the results in the bag.
//
// A blob with N sections begins with N + 1 offsets of type SectionOffset. Section 0 of the plan has
// the bounds of the parts, and section i + 1 has split i. Section p of the index has one Extent for
// each run, which says where part p is in that run.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "troupe/compute/blobs.h"
#include "troupe/compute/map_reduce_job.h"

namespace troupe::map_reduce {

// The most map tasks in a job. A task that reports lost runs uses one bit per run, and
// these bits must fit into a task's result.
inline constexpr uint32_t kMapsMax = 1 << 16;
// How many nodes store each blob that steers the job: the plan, the index and the lists of blobs.
// Three replicas make them as safe as the replicated state of the job's bag of tasks.
inline constexpr int kControlReplicas = 3;

inline std::string BagNameOf(const std::string& job) { return "map-reduce/" + job; }

enum class Step : uint8_t { kPlan, kMap, kIndex, kReduce };

// The number of a task in the bag.
struct TaskName {
  uint32_t round;
  Step step;
  uint32_t index;  // Of the split or the part.

  uint64_t Number() const { return uint64_t{round} << 24 | uint64_t(step) << 20 | index; }
  static TaskName Of(uint64_t number) {
    return {uint32_t(number >> 24), Step(number >> 20 & 15), uint32_t(number & 0xfffff)};
  }
};

// The settings of a job, which all its tasks get. The bytes of BagOptions::common are this struct,
// followed by MapReduceOptions::argument.
struct Settings {
  internal::JobShape shape;
  uint32_t record_bytes;
  uint32_t sorted;
  uint32_t parts;
  uint64_t split_bytes;
  internal::TaskMemory memory;
  int64_t keep_unread_ms;  // INT64_MAX: for ever.
  uint64_t inputs_hash;    // Its only use: jobs with different inputs get different settings.

  // The first replica stays on the node that has made the blob, which saves one transfer.
  PutOptions Replicas(int replicas) const {
    return {.replicas = replicas,
            .here = true,
            .keep_unread = keep_unread_ms == INT64_MAX ? absl::InfiniteDuration()
                                                       : absl::Milliseconds(keep_unread_ms)};
  }
};

// The input of a task.
struct Order {
  Blob list = {};   // Plan: the inputs, as pieces. Index, reduce: the Blob of each run.
  Blob table = {};  // Map: the plan. Reduce: the index.
  uint32_t parts = 0;
  uint32_t nodes = 0;  // Plan: the size of the cluster.
};

// The result of a task. If runs are lost, their numbers follow: for a reduce task one uint32_t,
// and for an index task one bit for each run. Otherwise the task's further blobs follow.
struct Report {
  Blob made = {};      // Names no blob if runs are lost.
  Blob list = {};      // Plan, index: Order::list. An earlier driver may have stored it.
  uint64_t count = 0;  // Plan: the bytes of the input. Reduce: the pairs of the part.
  uint32_t maps = 0;   // `maps` and `parts` are set only by the plan task.
  uint32_t parts = 0;
};

using SectionOffset = uint32_t;
struct Extent {
  uint32_t offset;
  uint32_t size;
};

static_assert(std::has_unique_object_representations_v<Settings>, "equal options, equal bytes");

// Returns the struct at the start of `bytes`. Throws FAILED if there are too few.
template <typename Struct>
Struct HeadOf(std::string_view bytes) {
  return FromBytes<Struct>(bytes.substr(0, sizeof(Struct)));
}

// Returns all blobs that a task has made.
inline std::vector<Blob> BlobsOf(std::string_view result) {
  const Blob first = HeadOf<Report>(result).made;
  if (!first) return {};
  return FromBytes<std::vector<Blob>>(ToBytes(first).append(result.substr(sizeof(Report))));
}

}  // namespace troupe::map_reduce
