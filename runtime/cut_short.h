// ReportIfCutShort(): notices that the user's code has dropped one of its own coroutines halfway.
//
//   Task<void> Move(Ref from, Ref to) { co_await from.Take(5); co_await to.Put(5); }
//   auto moved = Move(a, b);  // Never awaited: Take() runs, and Put() never does.
//
// Threads: used on one event loop only.
#pragma once

#include <string_view>
#include <utility>

#include "troupe/runtime/recycled_promise.h"
#include "troupe/runtime/task_group.h"

namespace troupe {

inline constexpr std::string_view kCutShort =
    "a coroutine was dropped while it waited for a change, so the rest of it has not run: await "
    "its "
    "task";

namespace internal {

// Exists while a coroutine that waits is being destroyed, with all that it waits for.
class CutShort {
 public:
  CutShort();
  ~CutShort();
  CutShort(const CutShort&) = delete;
  CutShort& operator=(const CutShort&) = delete;

  // Adds an error to `group`, if the user's code is dropping a coroutine now. Does so once for each
  // such coroutine, however many changes it waits for.
  static void Report(const TaskGroup& group);
};

class CutShortWatch {
 public:
  explicit CutShortWatch(TaskGroup group) : group_(std::move(group)) {}
  CutShortWatch(CutShortWatch&&) = default;
  ~CutShortWatch() {
    if (group_) CutShort::Report(group_);
  }

  template <typename T>
  T operator()(T result) {
    return result;
  }

 private:
  TaskGroup group_;
};

}  // namespace internal

// Returns the outcome of `change`. If a coroutine is dropped while it waits for that, the current
// TaskGroup gets an error. To drop the result itself is no slip, because nothing was to follow.
template <typename T>
kj::Promise<T> ReportIfCutShort(kj::Promise<T> change) {
  return MapResult(kj::mv(change), internal::CutShortWatch(TaskGroup::Current()));
}

}  // namespace troupe
