// BlockingThread: a thread for code that computes for a long time, or waits without coroutines.
//
//   auto handle = machine.StartThread({.name = "rank-0"}, [](BlockingThread& thread) {
//     thread.Wait(thread.host().timer().afterDelay(1 * kj::SECONDS));
//   });
//
// The thread has an event loop of its own, which runs only while the thread waits. In simulation
// the thread is a fiber, so blocking code runs on virtual time, and a seed reproduces it.
//
// Threads: only the thread itself may use its BlockingThread. Other threads use its ThreadInbox.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "kj/async.h"
#include "kj/exception.h"
#include "kj/function.h"
#include "troupe/runtime/task.h"

namespace troupe {

class Host;

struct ThreadOptions {
  std::string name;  // As debuggers and top show it.
  // The operating system prefers other threads to a thread with kLow, so that its computations do
  // not delay heartbeats and leases.
  enum class Priority : uint8_t { kNormal, kLow } priority = Priority::kNormal;
};

// Thrown by the waits of a thread whose ThreadHandle was destroyed. Code that catches it must throw
// it again. It is not a std::exception.
using ThreadStopped = kj::CanceledException;

// A queue through which other threads hand work to one thread's event loop. Thread-safe, and may
// outlive that thread.
class ThreadInbox {
 public:
  virtual ~ThreadInbox() = default;
  // Runs `work` on the thread when the thread next waits. Returns false, and drops `work`, if the
  // thread has ended. `work` must not throw. The queue has no size limit, so the caller must limit
  // how much work it posts.
  virtual bool Post(kj::Function<void()> work) = 0;
};

class BlockingThread {
 public:
  virtual Host& host() = 0;
  virtual std::shared_ptr<ThreadInbox> inbox() = 0;

  // Blocks the thread and runs its event loop, until an event calls Unpark(). Throws ThreadStopped
  // if the thread is told to stop. Do not call it in a catch block, a destructor, or an event of
  // the loop.
  virtual void Park() = 0;
  virtual void Unpark() = 0;  // Does nothing if the thread is not parked.
  // Returns true once the ThreadHandle was destroyed. A long computation can then end early.
  virtual bool stopped() const = 0;

  // Runs the event loop until the promise is done. Returns its value or throws its error.
  template <typename T>
  T Wait(kj::Promise<T> promise) {
    std::optional<Outcome<T>> outcome;
    auto waiting = Settle(promise, outcome).AsPromise().eagerlyEvaluate(nullptr);
    while (!outcome) Park();
    if (!outcome->ok()) Throw(kj::mv(outcome->error()));
    if constexpr (!std::is_void_v<T>) return kj::mv(outcome->value());
  }
  template <typename T>
  T Wait(Task<T> task) {
    return Wait(kj::mv(task).AsPromise());
  }

 protected:
  ~BlockingThread() = default;

 private:
  template <typename T>
  Task<void> Settle(kj::Promise<T>& promise, std::optional<Outcome<T>>& outcome) {
    auto settled = co_await Settled(promise);
    outcome.emplace(kj::mv(settled));
    Unpark();
  }
};

// Owns a thread. The destructor tells the thread to stop, but does not wait for it: the thread ends
// when it next waits. So a thread must own all data that it uses, for example by a shared_ptr. A
// thread must not destroy its own handle.
class ThreadHandle {
 public:
  virtual ~ThreadHandle() noexcept(false) = default;
  virtual std::shared_ptr<ThreadInbox> inbox() = 0;
};

// The function that a thread runs. If it throws anything but ThreadStopped, the error is logged.
using ThreadBody = kj::Function<void(BlockingThread&)>;

namespace internal {
// Runs and destroys `body`, and catches all that it throws. For implementations of Machine.
void RunThreadBody(BlockingThread& thread, ThreadBody body);
}  // namespace internal

}  // namespace troupe
