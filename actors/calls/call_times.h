// CallTimes: counts the calls that a worker has answered for one actor type, by method: how they
// ended, and how long they took from their arrival to their answer. Logs their undeclared errors.
//
// For one event loop only. The totals are plain values, which may go to another thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "kj/exception.h"
#include "troupe/runtime/clock.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

struct CallHeader;
struct MethodInfo;

// A histogram of how long something has taken.
struct Latencies {
  // The upper limits of the histogram `took`, in seconds. took[i] counts the times that were longer
  // than kLimits[i - 1], but not longer than kLimits[i]. The last entry of `took` counts those that
  // were longer than all limits.
  static constexpr std::array kLimits = {0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005,
                                         0.01,   0.025,   0.05,   0.1,   0.25,   0.5,
                                         1.0,    2.5,     5.0,    10.0,  30.0};
  std::array<uint64_t, kLimits.size() + 1> took = {};
  absl::Duration all;  // The sum of all times.

  // Adds `time` to the histogram, and returns it in seconds.
  double Note(absl::Duration time) {
    const double seconds = static_cast<double>(absl::ToInt64Nanoseconds(time)) / 1e9;
    size_t place = 0;
    while (place < kLimits.size() && seconds > kLimits[place]) ++place;
    ++took[place];
    all += time;
    return seconds;
  }
  void Add(const Latencies& more);
  uint64_t Count() const;
};

// How many calls were answered in some period, and how many of them point to a fault of the
// service.
struct CallCounts {
  uint64_t calls = 0;
  uint64_t failed = 0;  // CallTotals explains `failed` and `refused`.
  uint64_t refused = 0;

  CallCounts& operator+=(const CallCounts& more);
  CallCounts operator-(const CallCounts& earlier) const;
};

struct CallTotals : Latencies {
  // These two count errors that are no fault of the service. `declared` counts those that the
  // schema declares. `denied` counts calls without permission, or with a wrongly reused idempotency
  // key.
  uint64_t declared = 0;
  uint64_t denied = 0;
  uint64_t failed = 0;      // Any other error that a retry would not fix, such as an exception.
  uint64_t refused = 0;     // The remaining errors, such as overload or a missed deadline.
  uint64_t unanswered = 0;  // Calls that are waiting or running now.

  void Add(const CallTotals& more);
  CallCounts counts() const { return {Count(), failed, refused}; }
};

// How far back MethodCalls::recent looks, give or take a few seconds.
inline constexpr absl::Duration kRecentCalls = absl::Seconds(30);

struct MethodCalls {
  CallTotals totals;  // Since the node has started.
  CallCounts recent;
  std::string last_failure;  // The actor and the error of a failed call. Empty if there was none.

  void Add(const MethodCalls& more);
};
// The key is the id of an actor type and the name of a method, such as "Counter.add". Each type has
// an entry with an empty name, for unanswered calls and for those that never reached a method.
using CallsByMethod = std::map<std::pair<uint64_t, std::string>, MethodCalls>;

// Learns, for each method, how much time a call must have left to be worth starting.
//
// If a queue never gets shorter, each call gets its turn just before its deadline, and all calls
// would fail halfway. So when a call that has waited long runs out of time, later such calls of its
// method start only if they have twice as much time left (docs/channels.md C20).
class NeededTimes {
 public:
  using Method = std::pair<uint64_t, uint16_t>;  // The ids of the interface and of the method.

  // Notes that a call has run out of time after running for `took`.
  void OnTimeRanOut(absl::Time now, Method method, absl::Duration took);
  // Returns true if a call with only `left` until its deadline should not start.
  bool IsTooLittle(absl::Time now, Method method, absl::Duration left);

 private:
  struct Need {
    absl::Duration time;
    absl::Time until = absl::InfinitePast();  // When the need is forgotten.
  };

  std::map<Method, Need> needs_;
};

class CallTimes {
 public:
  // `clock` and `log` outlive this object.
  CallTimes(const Clock& clock, const Log& log, std::string type_name)
      : clock_(clock), log_(log), type_name_(std::move(type_name)), last_(&methods_[nullptr]) {}
  CallTimes(CallTimes&&) = default;

  // Called when a call arrives at the worker. When the call has ended, OnEnd() must be called.
  void OnArrival() { ++unanswered_; }
  void OnEnd() { --unanswered_; }
  // Counts an answer. `method` is null if the call has not reached one. Returns the present time.
  absl::Time Note(absl::Time arrived, const MethodInfo* method) {
    const absl::Time now = clock_.Now();
    const absl::Duration time = now - arrived;
    if (Of(method).totals.Note(time) > kSlowSeconds && method != nullptr)
      slow_[method] = std::max(slow_[method], time);
    return now;
  }
  // Called after Note() if the answer is an error.
  void NoteError(absl::Time now, const CallHeader& call, const MethodInfo* method,
                 const kj::Exception& error);
  // Lets old calls drop out of MethodCalls::recent. Call it about once a second.
  void Tick(absl::Time now);

  uint64_t CountRefused() const;
  void AddTo(uint64_t type, CallsByMethod& out) const;

  // Returns the longest time of each method that has had a slow call since this was last called.
  std::map<const MethodInfo*, absl::Duration> TakeSlow() { return std::exchange(slow_, {}); }

  NeededTimes& needed() { return needed_; }

 private:
  static constexpr double kSlowSeconds = 0.01;  // TakeSlow() reports the calls that take longer.

  struct Method {
    CallTotals totals;
    std::deque<CallCounts> earlier = {CallCounts()};  // Snapshots of `totals`, the oldest first.
    std::string last_failure;
    // Each method has its own limit, so that one that fails often does not hide the others.
    LogThrottle warnings{5, absl::Minutes(1)};
  };

  // Calls of one method tend to follow each other, so this rarely searches.
  Method& Of(const MethodInfo* method) {
    if (method != last_method_) last_ = &methods_[last_method_ = method];
    return *last_;
  }

  const Clock& clock_;
  const Log& log_;
  std::string type_name_;
  std::map<const MethodInfo*, Method> methods_;
  const MethodInfo* last_method_ = nullptr;
  Method* last_;
  uint64_t unanswered_ = 0;
  absl::Time next_snapshot_ = absl::InfinitePast();
  std::map<const MethodInfo*, absl::Duration> slow_;
  NeededTimes needed_;
};

}  // namespace troupe
