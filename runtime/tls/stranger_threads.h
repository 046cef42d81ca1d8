// StrangerThreads: the threads that work for strangers (unauthenticated peers), in the order of a
// StrangerQueue.
//
// The first work starts one thread for every two cores. Peers that never authenticate may take half
// of these threads' time. Thread-safe. Must outlive its promises.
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

  // Runs `step`, which returns whether the stranger has proved itself. If so, its time is refunded,
  // together with the time that the peer's earlier steps have `spent`. Resolves to the time of all
  // these steps, on the calling loop, to which `inbox` must belong. Rejects with what `step` threw,
  // or with OVERLOADED. Dropping the promise cancels a step that has not begun.
  kj::Promise<absl::Duration> Run(Inbox& inbox, StrangerQueue::Work work, absl::Duration spent,
                                  kj::Function<bool()> step);
  // Returns true if a recent call had the same bytes, such as the random number of a TLS hello.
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
  std::vector<size_t> seen_;  // For IsReplayed(). A hash is stored at the index hash % size.
  std::vector<std::thread> threads_;
  bool ended_ = false;
};

}  // namespace troupe
