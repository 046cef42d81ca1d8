// WaitingRuns: limits the memory of the runs that wait on one worker (docs/channels.md R3).
//
// A run with an effect waits for as long as it takes, so a callee that is stuck could collect ever
// more of them. Beyond the limit, new runs are refused before their first effect, when that still
// costs nothing. Does no I/O. Not thread-safe.
#pragma once

#include <cstddef>
#include <map>

#include "kj/memory.h"
#include "troupe/actors/state/memory_budget.h"

namespace troupe {

class WaitingRuns {
 public:
  using Method = WorkerMemory::Code;

  // What a run takes beside its state and parameters: its activation, coroutines and journal.
  static constexpr size_t kRunBytes = 8 << 10;

  // Counts a run until the result is dropped, which must not outlive this object.
  kj::Own<void> Add(Method method, size_t bytes) {
    bytes_ += bytes;
    by_method_[method] += bytes;
    return kj::heap(kj::defer([this, method, bytes] {
      bytes_ -= bytes;
      by_method_[method] -= bytes;
    }));
  }

  // All runs may take an eighth of the memory. One method may take three quarters of that, so that
  // the others go on while it is stuck.
  bool HasRoomFor(Method method, const MemoryBudget& budget) const {
    const size_t of_all = budget.AnswerQuotaBytes() / 2, of_one = of_all / 4 * 3;
    if (bytes_ < of_one) return true;
    const auto own = by_method_.find(method);
    return bytes_ < of_all && (own == by_method_.end() || own->second < of_one);
  }

 private:
  size_t bytes_ = 0;
  std::map<Method, size_t> by_method_;  // Has at most one entry for each method of the program.
};

}  // namespace troupe
