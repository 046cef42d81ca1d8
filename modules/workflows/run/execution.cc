#include "troupe/workflows/run/execution.h"

#include "absl/strings/str_cat.h"

namespace troupe::workflows {
namespace {

// The copies do not know of attempts. So a workflow with one is due this often, in case it was
// lost.
constexpr absl::Duration kAttemptLease = absl::Seconds(2);

}  // namespace

kj::Exception Cancelled() { return Failed("the workflow was cancelled", kWorkflowCancelled); }

Execution::Execution(ActorParts& actor, Owner& owner, std::string id, uint32_t alone)
    : actor_(actor), owner_(owner), id_(std::move(id)), alone_(alone) {}

Execution::~Execution() noexcept {
  running_.reset();
  *self_ = nullptr;
}

bool Execution::Matches(const workflows::Record& stored) const {
  return !stopped_ && !stored.ended() && stored.run == record_.run && stored.heard == heard_;
}

Task<void> Execution::Advance(ActorBase& object, absl::Duration kept) {
  object_ = &object;
  has_changes_ = false;
  actor_.kept.turn->frame.metadata = metadata_;
  try {
    histories_.RequireRoom();
    while (!stopped_) {
      record_ = histories_.Find(id_).value();  // A step may have signalled or terminated it.
      std::erase_if(open_, [](auto& open) {
        return open.second.step.kind == Step::Kind::kWait && !open.second.fulfiller->isWaiting();
      });
      if (ended_ || record_.ended() || (heard_ == record_.inputs && !AddDueInput())) break;
      Hear(histories_.ReadInput(id_, heard_++));
      if (!ended_ && !stopped_) {
        auto rests = kj::newPromiseAndFulfiller<void>();
        rests_ = kj::mv(rests.fulfiller);
        when_loop_rests_.RequestLast();
        co_await rests.promise;
      }
      if (!stopped_) CheckReplay();
    }
    if (stopped_) record_ = histories_.Find(id_).value();
    if (!abort_ && !record_.ended()) Store(kept);
  } catch (...) {
    Abort(internal::CaughtException());
  }
  if (stopped_) running_.reset();
  object_ = nullptr;
}

void Execution::Hear(Input input) {
  using enum Input::Kind;
  if (input.kind == kStart) {
    actor_.kept.turn->frame.metadata = metadata_ = DecodeEntries(input.name);
    return Begin(input.value);
  }
  if (input.kind == kSignal) {
    signals_.push_back(std::move(input));
    return MatchSignals();
  }
  if (input.kind == kCancel) {
    cancelled_ = outcome_ == Status::RUNNING;
    for (auto& [number, open] : open_) {
      if (open.step.kind == Step::Kind::kWait) open.fulfiller->reject(Cancelled());
    }
    return;
  }
  auto open = open_.extract(input.step);
  if (!open) return;  // The function no longer waits for it.
  if (step_ended_.get() != nullptr) step_ended_->fulfill();
  if (input.kind == kValue) return open.mapped().fulfiller->fulfill(std::move(input.value));
  open.mapped().fulfiller->reject(DecodeError(input.value));
}

void Execution::Begin(const std::string& params) {
  auto* const owner = dynamic_cast<WorkflowOwner*>(object_);
  const MethodInfo* method = actor_.type().FindMethod(record_.interface_id, record_.method_id);
  if (owner == nullptr || method == nullptr || !method->workflow)
    return Abort(Failed("its method is no workflow in this program"));
  params_.emplace(Payload::Own(CopyWords(std::string_view(params))), Origin());
  auto function = RunAs(UserCode::Current(), [&] {
    return owner->BeginWorkflow(*this, record_.interface_id, record_.method_id, params_->Struct());
  });
  if (!IsReadyNow(function) || !open_.empty())
    return (void)running_.emplace(Finish(kj::mv(function)));
  outcome_ = Status::COMPLETED;
  ended_ = true;
}

// Waits for the end of the function and of all that it has begun, so that no compensation overtakes
// what it undoes.
Task<void> Execution::Finish(Task<void> function) {
  auto outcome = co_await Settled(function);
  outcome_ = outcome.ok()                                             ? Status::COMPLETED
             : ErrorCodeOf(outcome.exception()) == kWorkflowCancelled ? Status::CANCELLED
                                                                      : Status::FAILED;
  cancelled_ = false;
  if (!outcome.ok()) error_ = Words(outcome.exception());
  const auto acts = [](auto& open) { return open.second.step.kind != Step::Kind::kWait; };
  while (std::ranges::any_of(open_, acts)) {
    auto next = kj::newPromiseAndFulfiller<void>();
    step_ended_ = kj::mv(next.fulfiller);
    co_await next.promise;
  }
  for (; !outcome.ok() && !compensations_.empty(); compensations_.pop_back()) {
    auto undoing = compensations_.back()();
    auto undone = co_await Settled(undoing);
    if (undone.ok()) continue;
    outcome_ = Status::FAILED;
    error_ += "; a compensation failed, too: " + Words(undone.exception());
  }
  ended_ = true;
}

void Execution::MatchSignals() {
  for (auto& [number, open] : open_) {
    if (!open.signal || !open.fulfiller->isWaiting()) continue;
    const auto signal = std::ranges::find(signals_, *open.signal, &Input::name);
    if (signal == signals_.end()) continue;
    if (!signal->value.starts_with(open.tag))
      return Abort(Failed(open.step.name + " was sent with another type than Receive() expects"));
    open.fulfiller->fulfill(std::move(signal->value));
    signals_.erase(signal);
  }
}

// Ends the wait that is due first.
bool Execution::AddDueInput() {
  std::optional<Input> input;
  int64_t first = Now() + 1;
  for (const auto& [number, open] : open_) {
    if (open.step.kind != Step::Kind::kWait || open.step.due >= first) continue;
    first = open.step.due;
    input = Input::Value(number, "");
  }
  if (input) histories_.Add(id_, record_, *input, actor_.WallNow());
  has_changes_ |= input.has_value();
  return input.has_value();
}

void Execution::CheckReplay() {
  const std::optional<Step> next = NextKnownStep();
  if (!replays()) return;
  if (ended_) return Diverge(error_.empty() ? "its end" : "the error " + error_);
  if (next && next->heard <= heard_) Diverge("nothing");
}

void Execution::StoreSteps() {
  for (const Step& step : std::exchange(new_steps_, {}))
    histories_.Write(id_, record_.steps++, step);
  record_.bytes += std::exchange(new_bytes_, 0);
}

void Execution::Store(absl::Duration kept) {
  if (stopped_) {  // It stays due.
    StoreSteps();
    return histories_.Write(id_, record_);
  }
  if (!ended_ && open_.empty())
    return Abort(Failed("it waits for something that is not recorded: await only its steps"));
  if (ended_ && outcome_ == Status::COMPLETED) {
    histories_.EraseHistory(id_, record_);
  } else {
    StoreSteps();
  }
  record_.heard = heard_;
  record_.failures = 0;
  record_.status = ended_ ? outcome_ : Status::RUNNING;
  record_.due = ended_ ? Now(kept) : kNever;
  record_.detail = error_;
  if (ended_) return histories_.Write(id_, record_);
  for (const auto& [number, open] : open_) {
    const bool attempted_now = open.attempt && open.step.due <= Now();
    record_.due = std::min(record_.due, attempted_now ? Now(kAttemptLease) : open.step.due);
  }
  absl::StrAppend(&record_.detail, error_.empty() ? "" : "; compensates, and ", "waits for ",
                  Describe(open_.begin()->second.step));
  if (open_.size() > 1) absl::StrAppend(&record_.detail, " and ", open_.size() - 1, " more");
  histories_.Write(id_, record_);
}

// A function that catches errors in a loop might never rest.
void Execution::Stop() {
  stopped_ = true;
  if (rests_.get() != nullptr) rests_->fulfill();
}

void Execution::Abort(kj::Exception why) {
  if (!abort_) abort_.emplace(kj::mv(why));
  Stop();
}

void Execution::Diverge(const std::string& instead) {
  const std::string before =
      steps_ < record_.steps ? histories_.ReadStep(id_, steps_).name : "nothing yet";
  Abort(Failed(absl::StrCat(
      "its code differs from its history: step ", steps_ + 1, " was ", before, ", and is now ",
      before == instead ? "that with other arguments or at another moment" : instead,
      "; run the earlier code, or use Patched()")));
}

}  // namespace troupe::workflows
