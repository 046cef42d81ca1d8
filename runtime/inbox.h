// Inbox: a queue of work that other threads hand to one event loop, and the eventfd that wakes that
// loop.
//
// The queue has many producers, one consumer and a size limit. Entries from one thread stay in
// order, even if the thread uses both Post() and PostControl(). A post writes to the eventfd only
// when the consumer has announced that it sleeps, so a burst of posts costs one write.
//
// Threads: any thread may call Post(), PostControl() and Wake(); only the consumer calls the rest.
// The inbox must outlive all threads that post. After Close(), Post() and PostControl() return
// false, so no work is lost silently.
#pragma once

#include <atomic>
#include <cstddef>
#include <mutex>
#include <vector>

#include "kj/function.h"

namespace troupe {

class Inbox {
 public:
  // `bound`: how many entries added by Post() may wait. Throws if the system has no eventfd left.
  explicit Inbox(size_t bound);
  ~Inbox() noexcept(false);
  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;

  // Adds `work` to the queue. Returns false, and destroys `work`, if `bound` entries already wait
  // or after Close().
  [[nodiscard]] bool Post(kj::Function<void()> work);
  // Like Post(), but works even if the queue is full.
  bool PostControl(kj::Function<void()> work);
  // Wakes the consumer and makes its next TakeWake() return true, as kj::EventPort::wake()
  // requires.
  void Wake() const;

  // Runs up to kRunMax waiting entries, and returns true if there were any. From now until the next
  // TrySleep(), posts do not write to wake_fd(). If an entry throws, the exception is only logged.
  bool RunSome();
  // Announces that the consumer is about to sleep, so that the next post writes to wake_fd().
  // Returns false if work is waiting. Then the consumer must not sleep.
  [[nodiscard]] bool TrySleep();
  // Refuses later posts, and destroys the waiting work on the calling thread.
  void Close();
  bool TakeWake() const { return woken_.exchange(false, std::memory_order_acq_rel); }

  // This descriptor is readable while a wake-up is pending; ClearWakeFd() resets it.
  int wake_fd() const { return wake_fd_; }
  void ClearWakeFd() const;

 private:
  // The most entries that run before the loop looks at its sockets again.
  static constexpr size_t kRunMax = 256;
  enum class Kind { kBounded, kControl };

  bool Add(kj::Function<void()> work, Kind kind);
  bool FetchBatch();
  void WriteWakeFd() const;

  const size_t bound_;
  int wake_fd_;
  mutable std::atomic<bool> woken_{false};

  std::mutex mutex_;
  // mutex_ guards queue_ and the members below it, up to the blank line.
  std::vector<kj::Function<void()>> queue_;
  size_t queue_bounded_ = 0;  // Entries in queue_ that came through Post().
  // How many entries of batch_ (the work that the consumer is running now) were added by Post().
  // They count against the inbox's size limit until the whole batch has run.
  size_t batch_bounded_ = 0;
  bool sleeping_ = false;
  bool closed_ = false;

  // Entries taken from queue_; used only by the consumer.
  std::vector<kj::Function<void()>> batch_;
  size_t batch_next_ = 0;
};

}  // namespace troupe
