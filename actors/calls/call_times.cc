#include "troupe/actors/calls/call_times.h"

#include <numeric>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/long_poll_ids.h"
#include "troupe/actors/registry.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr absl::Duration kSnapshotEvery = absl::Seconds(5);
constexpr size_t kFailureBytesMax = 300;  // The text must fit into `troupe status`.
// NeededTimes forgets a need that has not stopped any call for this long.
constexpr absl::Duration kNeedLasts = absl::Seconds(10);

// Returns the counter for a call with this error.
uint64_t CallTotals::*CounterFor(const kj::Exception& error) {
  switch (ErrorCodeOf(error)) {
    case ErrorCode::kNotAllowed:
    case ErrorCode::kNeedsToken:
    case ErrorCode::kRetryMismatch:
      return &CallTotals::denied;
    case ErrorCode::kNoSuchModule:
    case ErrorCode::kStateLost:
      return &CallTotals::refused;
    default:
      break;
  }
  if (error.getType() != kj::Exception::Type::FAILED) return &CallTotals::refused;
  return internal::FindValue(error) ? &CallTotals::declared : &CallTotals::failed;
}

// True for an error that is no fault of the call, but only says how the work stands that the call
// asks about. `counter` is what CounterFor() has returned for the error.
bool IsOutcome(const CallHeader& call, const MethodInfo* method, uint64_t CallTotals::*counter) {
  if (counter == &CallTotals::denied) return false;
  if (IsLongPollInterface(call.interface_id)) return true;
  return method != nullptr && method->failures_are_outcomes && counter == &CallTotals::failed;
}

}  // namespace

void Latencies::Add(const Latencies& more) {
  for (size_t i = 0; i < took.size(); ++i) took[i] += more.took[i];
  all += more.all;
}

uint64_t Latencies::Count() const { return std::accumulate(took.begin(), took.end(), uint64_t{0}); }

CallCounts& CallCounts::operator+=(const CallCounts& more) {
  return *this = {calls + more.calls, failed + more.failed, refused + more.refused};
}

CallCounts CallCounts::operator-(const CallCounts& earlier) const {
  return {calls - earlier.calls, failed - earlier.failed, refused - earlier.refused};
}

void CallTotals::Add(const CallTotals& more) {
  Latencies::Add(more);
  declared += more.declared;
  denied += more.denied;
  failed += more.failed;
  refused += more.refused;
  unanswered += more.unanswered;
}

void MethodCalls::Add(const MethodCalls& more) {
  totals.Add(more.totals);
  if (more.recent.failed > recent.failed) last_failure = more.last_failure;
  recent += more.recent;
}

void NeededTimes::OnTimeRanOut(absl::Time now, Method method, absl::Duration took) {
  Need& need = needs_[method];
  need = {std::max(2 * took, now < need.until ? need.time : absl::ZeroDuration()),
          now + kNeedLasts};
}

bool NeededTimes::IsTooLittle(absl::Time now, Method method, absl::Duration left) {
  const auto need = needs_.find(method);
  if (need == needs_.end() || now >= need->second.until || left >= need->second.time) return false;
  need->second.until = now + kNeedLasts;
  return true;
}

void CallTimes::NoteError(absl::Time now, const CallHeader& call, const MethodInfo* method,
                          const kj::Exception& error) {
  Method& figures = Of(method);
  auto counter = CounterFor(error);
  if (IsOutcome(call, method, counter)) counter = &CallTotals::declared;
  ++(figures.totals.*counter);
  const bool failed = counter == &CallTotals::failed;
  // Logs only errors that come from the actor's code. Among the temporary errors, these are the
  // ones that the method itself has thrown.
  if (!failed && !(counter == &CallTotals::refused && IsFromCallee(error))) return;
  const std::string actor = call.actor.ToString(type_name_);
  const std::string words = Words(error);
  if (failed) figures.last_failure = absl::StrCat(actor, ": ", words).substr(0, kFailureBytesMax);
  if (ToldCall(call.id) != nullptr) return;  // It is logged if it becomes a dead letter.
  if (const auto held_back = figures.warnings.Admit(now)) {
    log_.Warning("a call has failed with an undeclared error",
                 {{"method", method != nullptr ? method->name : "unknown"},
                  {"actor", actor},
                  {"error", words},
                  {"not_logged", *held_back}});
  }
}

void CallTimes::Tick(absl::Time now) {
  if (now < next_snapshot_) return;
  next_snapshot_ = now + kSnapshotEvery;
  for (auto& [info, method] : methods_) {
    method.earlier.push_back(method.totals.counts());
    if (std::ssize(method.earlier) > kRecentCalls / kSnapshotEvery) method.earlier.pop_front();
  }
}

uint64_t CallTimes::CountRefused() const {
  uint64_t count = 0;
  for (const auto& [info, method] : methods_) count += method.totals.refused;
  return count;
}

void CallTimes::AddTo(uint64_t type, CallsByMethod& out) const {
  for (const auto& [info, method] : methods_) {
    out[{type, info != nullptr ? info->name : ""}].Add(
        {method.totals, method.totals.counts() - method.earlier.front(), method.last_failure});
  }
  out[{type, ""}].totals.unanswered += unanswered_;
}

}  // namespace troupe
