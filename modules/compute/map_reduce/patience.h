// Patiently() retries a request while the cluster recovers from a death. ReadAhead reads many
// ranges of blobs, several at a time.
//
// For one event loop.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "kj/timer.h"
#include "troupe/compute/blobs.h"
#include "troupe/compute/node/temporary_error.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/task.h"

namespace troupe::map_reduce {

// Far longer than the cluster needs to declare a silent node dead.
inline constexpr kj::Duration kPatience = 60 * kj::SECONDS;
inline constexpr Backoff kPauseBeforeRetry{absl::Milliseconds(50), absl::Seconds(1)};

// Calls `start` until its task succeeds or fails for good, or until kPatience has passed since its
// first failure.
template <typename T>
Task<T> Retry(kj::Timer& timer, std::function<Task<T>()> start) {
  std::optional<kj::TimePoint> first_failure;
  for (uint64_t failures = 0;; ++failures) {
    auto attempt = start();
    auto outcome = co_await Settled(attempt);
    if (outcome.ok()) {
      if constexpr (std::is_void_v<T>) {
        co_return;
      } else {
        co_return std::move(outcome.value());
      }
    }
    if (!first_failure) first_failure = timer.now();
    if (!MayBeTemporary(outcome.error()) || timer.now() - *first_failure > kPatience) {
      co_await Fail(kj::mv(outcome.error()));
    }
    auto pause = timer.afterDelay(ToKj(kPauseBeforeRetry.Doubled(failures)));
    co_await pause;
  }
}
template <typename Start>
auto Patiently(kj::Timer& timer, Start start) {
  return Retry(timer, std::function(std::move(start)));
}

struct BlobRange {
  Blob blob;
  uint64_t offset;
  uint64_t size;
};

inline Task<SharedBytes> GetPatiently(const Blobs& blobs, kj::Timer& timer, BlobRange range) {
  if (range.size == 0) return kj::Promise<SharedBytes>(SharedBytes());
  return Patiently(timer,
                   [blobs, range] { return blobs.Get(range.blob, range.offset, range.size); });
}

class ReadAhead {
 public:
  // Reads up to `ahead` ranges in advance, before the caller asks for them with Next().
  ReadAhead(Blobs blobs, kj::Timer& timer, std::vector<BlobRange> ranges, size_t ahead)
      : blobs_(std::move(blobs)), timer_(timer), ranges_(std::move(ranges)), ahead_(ahead) {}

  size_t taken() const { return started_ - reads_.size(); }
  bool done() const { return taken() == ranges_.size(); }
  // Returns the bytes of the next range. Call it only if not done().
  Task<SharedBytes> Next() {
    while (started_ < ranges_.size() && reads_.size() <= ahead_) {
      reads_.push_back(GetPatiently(blobs_, timer_, ranges_[started_++]));
    }
    Task<SharedBytes> next = std::move(reads_.front());
    reads_.pop_front();
    return next;
  }

 private:
  const Blobs blobs_;
  kj::Timer& timer_;
  const std::vector<BlobRange> ranges_;
  const size_t ahead_;
  size_t started_ = 0;
  std::deque<Task<SharedBytes>> reads_;
};

}  // namespace troupe::map_reduce
