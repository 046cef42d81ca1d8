// StrangerThreads: the threads that work for strangers (unauthenticated peers), in the order of a
// StrangerQueue.
//
// There is one for every two cores, from the first work on, and strangers may waste half of their
// time. Thread-safe. Must outlive its promises.
#pragma once

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <thread>
#include <vector>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/runtime/inbox.h"
#include "troupe/runtime/tls/stranger_queue.h"

namespace troupe {

class StrangerThreads {
 public:
  ~StrangerThreads();

  // Runs `step`, which returns whether the stranger has proved itself. If so, its time is refunded
  // with what earlier steps have `spent`. Resolves on the calling loop to the time of all of them.
  // Rejects with what `step` threw, or with OVERLOADED. Dropping the promise cancels a step that
  // has not begun.
  kj::Promise<absl::Duration> Run(Inbox& inbox, StrangerQueue::Work work, absl::Duration spent,
                                  kj::Function<bool()> step);
  // Returns true if it was lately asked about the same bytes.
  bool IsReplayed(std::string_view bytes);

 private:
  struct Job;
  class Waiter;
  void Start();
  void Serve();
  void Perform(const std::shared_ptr<Job>& job, std::unique_lock<std::mutex>& lock);

  std::mutex mutex_;  // Guards all below.
  std::condition_variable changed_;
  std::optional<StrangerQueue> queue_;
  std::map<uint64_t, std::shared_ptr<Job>> jobs_;  // Those in `queue_`.
  std::vector<size_t> seen_;                       // Hashes, each at the place that it selects.
  std::vector<std::thread> threads_;
  bool ended_ = false;
};

}  // namespace troupe
