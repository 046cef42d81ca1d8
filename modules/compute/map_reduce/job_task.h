// JobTask: one run of a task of a MapReduce job, with what all four steps need (messages.h).
//
// Runs on the thread of a bag's task. Its functions block, and throw their errors.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "troupe/compute/map_reduce/messages.h"
#include "troupe/compute/map_reduce/patience.h"
#include "troupe/compute/map_reduce/splits.h"

namespace troupe::map_reduce {

struct JobTask {
  TaskContext& context;
  const Settings settings;
  const Order order;
  const uint32_t index;  // Of the split or the part.
  const std::unique_ptr<internal::UntypedJob> job;
  mutable std::vector<Blob> made = {};  // By Put(). They are erased if the task throws.

  SharedBytes Get(const BlobRange& range) const;
  SharedBytes Get(const Blob& blob) const { return Get({blob, 0, blob.size}); }
  SharedBytes GetSection(const Blob& blob, uint32_t section) const;
  ReadAhead StartReads(std::vector<BlobRange> ranges) const;
  // Returns the next bytes, or nothing if their blob is lost.
  std::optional<SharedBytes> NextUnlessLost(ReadAhead& reads) const;
  void Put(SharedBytes bytes, int replicas) const;
  std::string ResultWith(Report report) const;  // Adds the blobs that the task has made.
};

// A reduce task throws this, and ends with a report of the loss.
struct LostRun {
  uint32_t number;
};

// Returns the bytes of a blob with these sections.
enum class Sections : uint8_t { kAsTheyAre, kSorted };
SharedBytes JoinSections(std::vector<std::string> sections, Sections how = Sections::kAsTheyAre);

// Each returns the result of the task: a Report, and what follows it.
std::string RunPlanTask(const JobTask& task);
std::string RunMapTask(const JobTask& task);
std::string RunIndexTask(const JobTask& task);
std::string RunReduceTask(const JobTask& task);

}  // namespace troupe::map_reduce
