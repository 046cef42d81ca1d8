// CallTimes: counts the calls that a worker has answered for one actor type, and how long they took
// from their arrival to their answer.
//
// For one event loop only. The totals are plain values, which may go to another thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/time/time.h"
#include "troupe/actors/calls/needed_times.h"
#include "troupe/runtime/clock.h"

namespace troupe {

struct MethodInfo;

struct CallTotals {
  // The upper limits of the histogram `took`, in seconds. took[i] counts the calls that took longer
  // than kLimits[i - 1], but not longer than kLimits[i]. The last entry of `took` counts the calls
  // that took longer than all limits.
  static constexpr std::array kLimits = {0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005,
                                         0.01,   0.025,   0.05,   0.1,   0.25,   0.5,
                                         1.0,    2.5,     5.0,    10.0,  30.0};
  std::array<uint64_t, kLimits.size() + 1> took = {};
  absl::Duration all;    // The sum of all times.
  uint64_t failed = 0;   // Calls that the actor has answered with an error.
  uint64_t refused = 0;  // Calls that got any other error, for example because of their deadline.
  uint64_t unanswered = 0;  // Calls that are waiting or running now.

  void Add(const CallTotals& more) {
    for (size_t i = 0; i < took.size(); ++i) took[i] += more.took[i];
    all += more.all;
    failed += more.failed;
    refused += more.refused;
    unanswered += more.unanswered;
  }
};

class CallTimes {
 public:
  enum class Outcome : uint8_t { kResults, kFailed, kRefused };

  // `clock` outlives this object.
  explicit CallTimes(const Clock& clock) : clock_(clock) {}

  // Called when a call arrives at the worker. When the call has ended, OnEnd() must be called.
  void OnArrival() { ++totals_.unanswered; }
  void OnEnd() { --totals_.unanswered; }
  // Returns the present time.
  absl::Time Note(absl::Time arrived, Outcome outcome, const MethodInfo* method) {
    const absl::Time now = clock_.Now();
    const absl::Duration time = now - arrived;
    const double seconds = static_cast<double>(absl::ToInt64Nanoseconds(time)) / 1e9;
    size_t place = 0;
    while (place < CallTotals::kLimits.size() && seconds > CallTotals::kLimits[place]) ++place;
    ++totals_.took[place];
    totals_.all += time;
    if (seconds > kSlowSeconds && method != nullptr) slow_[method] = std::max(slow_[method], time);
    if (outcome == Outcome::kFailed) ++totals_.failed;
    if (outcome == Outcome::kRefused) ++totals_.refused;
    return now;
  }
  const CallTotals& totals() const { return totals_; }

  // Returns the longest time of each method that has had a slow call since this was last called.
  std::map<const MethodInfo*, absl::Duration> TakeSlow() { return std::exchange(slow_, {}); }

  NeededTimes& needed() { return needed_; }

 private:
  static constexpr double kSlowSeconds = 0.01;

  const Clock& clock_;
  std::map<const MethodInfo*, absl::Duration> slow_;
  NeededTimes needed_;
  CallTotals totals_;
};

}  // namespace troupe
