// Alarm: calls a function at a given time.
//
// Setting the alarm again replaces the time. Threads: use it only on the event loop of its Host.
// The function may set the alarm but must not destroy it. Times are those of the Host's clock.
#pragma once

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

inline kj::Duration KjWait(absl::Duration duration) {
  // Round up, so that the timer never fires before the wanted time.
  return (absl::ToInt64Microseconds(duration) + 1) * kj::MICROSECONDS;
}

class Alarm {
 public:
  Alarm(Host& host, kj::Function<void()> ring);
  KJ_DISALLOW_COPY(Alarm);

  void Set(absl::Time at);
  void SetNoLaterThan(absl::Time at);  // Does nothing if the alarm is set to an earlier time.
  void Clear() { at_ = absl::InfiniteFuture(); }
  bool is_set() const { return at_ != absl::InfiniteFuture(); }

 private:
  void Wait();
  void Wake();

  Host& host_;
  kj::Function<void()> ring_;
  absl::Time at_ = absl::InfiniteFuture();
  absl::Time timer_ = absl::InfiniteFuture();  // When the earliest running timer fires.
  Tasks timers_;
};

}  // namespace troupe
