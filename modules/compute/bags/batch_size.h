// BatchSize: decides how many tasks of one bag a worker holds.
//
// Short tasks come in batches, so that a call costs little for each task. Long tasks come one for
// each free thread, so that no task waits at a busy worker while another worker is idle. Pure.
#pragma once

#include <algorithm>
#include <cstddef>

#include "absl/time/time.h"

namespace troupe {

class BatchSize {
 public:
  // A worker holds about this much work for each thread. That is much longer than a call within a
  // cluster, and too short to unbalance the workers.
  static constexpr absl::Duration kWorkAhead = absl::Milliseconds(20);

  void OnRun(absl::Duration took) { mean_ += (took - mean_) / 4; }
  // Call this when a task has waited long for a thread. The running tasks are then slower than the
  // estimate, so treat tasks as long again.
  void OnJam() { mean_ = std::max(mean_, kAtFirst); }

  bool long_tasks() const { return mean_ >= kWorkAhead; }
  // Returns how many tasks the worker should hold if `threads` threads are free for this bag.
  size_t For(size_t threads, size_t most) const {
    if (long_tasks()) return std::min(threads, most);
    const auto ahead = static_cast<size_t>(kWorkAhead / std::max(mean_, absl::Microseconds(1)));
    return std::min(threads * (1 + ahead), most);
  }

 private:
  // The first estimate of a task's duration. It counts as long, so a worker starts with one task
  // per thread, and takes more only after it has measured short tasks.
  static constexpr absl::Duration kAtFirst = absl::Milliseconds(40);
  absl::Duration mean_ = kAtFirst;
};

}  // namespace troupe
