// JobBag: the bag of a MapReduce job as its driver sees it, and the blobs that the job has made.
//
// Retries each request while the cluster recovers from a death. For the event loop of its client.
// The object must outlive its tasks.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kj/timer.h"
#include "troupe/compute/bag.h"
#include "troupe/compute/map_reduce/messages.h"

namespace troupe::map_reduce {

class JobBag {
 public:
  JobBag(Client& client, const std::string& job_name);

  Task<void> Open(const BagOptions& options);
  // Adds `count` tasks from `first` on, all with the same input.
  Task<void> Add(TaskName first, size_t count, const Order& order);
  Task<Blob> Put(SharedBytes bytes, PutOptions options);  // EraseScratch() erases the blob.

  // Waits until more tasks have ended, and returns their names.
  Task<std::vector<TaskName>> ReadMore();
  // Returns null if ReadMore() has not read a result of this task.
  const std::string* ResultOf(TaskName name) const;
  const std::string& failure() const { return failure_; }  // Empty if no task has failed.
  // If a map task has failed, appends a description of its input to the text of failure(). `plan`
  // is the blob that lists the inputs of all map tasks.
  Task<void> AddInputToFailure(Blob plan);

  Task<void> EraseScratch();  // Erases all known blobs of the job but its output.
  Task<void> EraseAll();      // Erases the bag and all its blobs.

 private:
  void Note(TaskEnd end);
  Task<void> EraseEach(std::vector<Blob> blobs);

  kj::Timer& timer_;
  const Blobs blobs_;
  const Bag bag_;
  uint64_t cursor_ = 0;
  std::map<uint64_t, std::string> results_;  // By the number of the task.
  std::string failure_;
  std::optional<uint32_t> failed_map_;
  std::set<Blob> scratch_;
  std::set<Blob> outputs_;
};

}  // namespace troupe::map_reduce
