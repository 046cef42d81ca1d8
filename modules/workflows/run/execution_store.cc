// The functions of the class Execution that end a turn, by storing where the workflow stands.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/program_build.h"
#include "troupe/workflows/run/execution.h"

namespace troupe::workflows {
namespace {

// True for the codes that say how a workflow stands. A waiter would take them for news of the one
// that it awaits.
bool IsAboutWorkflow(ErrorCode code) {
  return code == kWorkflowRunning || code == kWorkflowCancelled || code == kWorkflowUnknown ||
         code == kWorkflowEnded || code == kWorkflowEnding || code == kWorkflowIdTaken;
}

// Returns the error that those get who await the workflow. For them it is final, and it is neither
// their own cancellation, nor a sign that an effect stays, nor a bug that a fix could still cure.
kj::Exception ErrorForWaiters(const kj::Exception& error, Status status) {
  if (status == Status::CANCELLED) return Failed(Words(error), kWorkflowCancelled);
  const bool fits = error.getType() == kj::Exception::Type::FAILED &&
                    !IsAboutWorkflow(ErrorCodeOf(error)) && !IsCancelled(error) && !IsBug(error) &&
                    EffectOfFailedCall(error) == Effect::kNone;
  return fits ? kj::cp(error) : Failed(Words(error));
}

}  // namespace

void Execution::Store() {
  // An aborted execution stores nothing, because its turn is undone. And nothing replaces the
  // outcome of a workflow that has ended, because its waiters may have got that outcome.
  TROUPE_INVARIANT(!abort_ && !record_.ended(), id_, record_.status);
  static const uint64_t build = ProgramBuild();
  if (record_.build == 0) record_.build = build;
  record_.markers = markers_.Encode();
  const bool has_ended = phase_ == Phase::kEnded;
  // A history that is not kept is only needed to find the unread signals.
  const bool is_kept = !successor_ && owner_.keeps_histories();
  if (!has_ended || failure_ || is_kept || record_.signals > 0) StoreSteps();
  for (auto& [owed, error] : std::exchange(given_up_, {}))
    owner_.KeepDeadLetter(id_, record_, owed, std::move(error));
  if (stopped_) return histories_.Write(id_, record_);  // It stays due.
  record_.heard = heard_;
  record_.failed_compensations = failed_compensations_;
  record_.listens.clear();
  record_.only_signals = false;
  if (!has_ended) return StoreWaiting();
  record_.failures = 0;
  record_.detail = DescribeFailure();
  if (!successor_ || failure_) return StoreEnd();
  if (!record_.cancelled) return StoreSuccessor();
  // The cancellation has come between two generations, so only the children are left to compensate.
  for (const auto& [child, state] : children_)
    AskChild(child, kNoStep, CallNote::Purpose::kCancelChild);
  record_.detail = Words(failure_.emplace(Cancelled()));
  status_ = Status::CANCELLED;
  StoreSteps();
  StoreEnd();
}

void Execution::StoreSteps() {
  // The record will count each step that is written. A step beyond its count would be lost.
  TROUPE_INVARIANT(changed_.empty() || changed_.rbegin()->first < steps_, id_, steps_);
  for (const auto& [number, step] : std::exchange(changed_, {}))
    histories_.Write(id_, number, step);
  record_.steps = std::max(record_.steps, steps_);
  record_.sections = std::max(record_.sections, sections_);
  record_.bytes += std::exchange(new_bytes_, 0);
}

void Execution::StoreWaiting() {
  const int64_t now = Now();
  record_.due = std::min(timers_.empty() ? kNever : timers_.begin()->first, effects_.NextDue(now));
  record_.due = std::min(record_.due, heard_ < record_.inputs ? now : TimeToGiveUp());
  record_.closed = !in_function() || (phase_ != Phase::kRuns && (error_ || !successor_));
  size_t receiving = 0;
  for (const auto& [type, steps] : receivers_) {
    receiving += steps.size();
    if (!in_function()) record_.listens.push_back(type);
  }
  record_.failing = effects_.keep_failing() && owner_.format_level() >= kLevelOfDetails;
  record_.only_signals = timers_.empty() && receiving == open_.size();

  // It is stuck until a step that it has made again has shown that the bug is gone.
  const auto is_open = [this](uint32_t step) { return open_.contains(step); };
  if (record_.forced || !record_.stall || std::ranges::none_of(record_.stall->repeated, is_open)) {
    record_.status = Status::RUNNING;
    record_.failures = 0;
    record_.detail = DescribeWaiting();
    if (!record_.forced || !in_function()) record_.stall.reset();
  }
  histories_.Write(id_, record_);
}

std::string Execution::DescribeFailure() const {
  std::string detail = failure_ ? Words(*failure_) : "";
  if (failed_compensations_ > 0) detail += "; it has given up the " + first_failed_compensation_;
  return detail;
}

// Also warns, once, if the history is nearly full.
std::string Execution::DescribeWaiting() {
  std::string detail = DescribeFailure();
  if (!in_function()) detail += "; compensates, and ";
  if (in_function() && (cancelled_ || error_))
    detail = (error_ ? Words(*error_) : "it is being cancelled") + ", and ";
  if (!open_.empty()) {
    const auto& [number, open] = *open_.begin();
    const bool is_effect = open.step.kind == Step::Kind::EFFECT;
    absl::StrAppend(&detail, "waits for ",
                    Describe(is_effect ? effects_.StepOf(number) : open.step));
  }
  if (open_.size() > 1) absl::StrAppend(&detail, " and ", open_.size() - 1, " more");
  if (in_function() &&
      (steps_ >= kWorkflowStepsMax / 4 * 3 || record_.bytes >= kWorkflowBytesMax / 4 * 3)) {
    const std::string full = absl::StrCat(steps_, " of ", kWorkflowStepsMax, " steps and ",
                                          record_.bytes, " of ", kWorkflowBytesMax, " bytes");
    absl::StrAppend(&detail, "; its history is nearly full, with ", full);
    if (!std::exchange(record_.warned, true))
      owner_.Warn("the history of a workflow is nearly full", id_, full);
  }
  return detail;
}

void Execution::StoreEnd() {
  record_.status = failed_compensations_ > 0 ? Status::FAILED : status_;
  Input outcome = Input::Value(0, std::move(results_));
  if (failure_) {
    // Its compensations have undone the workflow, unless one has failed.
    outcome = Input::ErrorOfCall(0, failed_compensations_ == 0
                                        ? ErrorForWaiters(*failure_, status_)
                                        : Failed(record_.detail, ErrorCode::kFailedAfterEffect));
  }
  owner_.End(id_, record_, outcome);
}

// The successor takes the place of this generation within one turn, so no signal falls between. It
// awaits the end of each child that it inherits, so that an endless workflow can forget them.
void Execution::StoreSuccessor() {
  std::vector<Input> signals;
  for (const uint32_t number : histories_.UnreadSignals(id_, record_))
    signals.push_back(histories_.ReadInput(id_, number));
  histories_.EraseHistory(id_, record_);
  record_ = {{.run = record_.run,
              .parent = record_.parent,
              .interface_id = record_.interface_id,
              .checksum = record_.checksum,
              .started = record_.started,
              .generation = record_.generation + 1,
              .method_id = record_.method_id,
              .waiters = record_.waiters}};
  histories_.Add(id_, record_, {{Input::Kind::kStart}, *successor_, EncodeEntries(metadata_)},
                 owner_.Now());
  for (const auto& [child, state] : children_) {
    AskChild(child, kFirstInheritedStep + record_.inputs, CallNote::Purpose::kResult);
    histories_.Add(id_, record_, {{Input::Kind::kChild}, child}, owner_.Now());
  }
  for (Input& signal : signals) {
    const absl::Time arrived = absl::FromUnixNanos(signal.at);
    histories_.Add(id_, record_, std::move(signal), arrived);
  }
}

}  // namespace troupe::workflows
