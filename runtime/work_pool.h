// WorkPool: threads for blocking calls and long computations, which would hold up an event loop.
//
// Other threads handle files, so that work in this pool never delays access to a node's disk.
//
// Each actor type has its own share of the threads and of the queue, so that work which hangs
// delays only its own type. A job belongs to the type whose UserCode calls Run(). All other jobs,
// such as troupe's own, have one more share. If the queue of a share is full, Run() fails with
// OVERLOADED. Threads start when they are needed, and as many as one share has stay while idle.
//
// Thread-safe. Destroy the pool only when no promise of Run() is left. The destructor waits up to
// two seconds for jobs that still run, and then leaves them running.
#pragma once

#include <cstddef>
#include <memory>

#include "kj/async.h"
#include "kj/function.h"

namespace troupe {

class Host;

// The limits of each share.
inline constexpr size_t kPoolThreads = 16;
inline constexpr size_t kPoolWorkMax = 1024;  // Jobs that may wait for a thread.

class WorkPool {
 public:
  explicit WorkPool(size_t threads = kPoolThreads, size_t waiting = kPoolWorkMax);
  ~WorkPool() noexcept;
  KJ_DISALLOW_COPY(WorkPool);

  // Runs `work` on a thread of the pool. Call it on the loop of `host`. The promise resolves there,
  // or rejects with the exception that `work` threw. Dropping the promise cancels work that has not
  // begun; work that has begun runs to its end. `work` is destroyed on the thread that ran it, or
  // on the loop of `host` if it never ran.
  kj::Promise<void> Run(Host& host, kj::Function<void()> work);

 private:
  struct Job;
  struct Share;
  struct State;
  class Waiter;
  static void Serve(const std::shared_ptr<State>& state);
  const std::shared_ptr<State> state_;
};

}  // namespace troupe
