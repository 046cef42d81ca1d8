#include "troupe/workflows/run/execution.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call_fingerprint.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/runtime/cut_short.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/invariant.h"
#include "troupe/workflows/hosted_type.h"
#include "troupe/workflows/recorded_request.h"
#include "troupe/workflows/run/checksums.h"
#include "troupe/workflows/run/compensate.h"
#include "troupe/workflows/run/difference.h"
#include "troupe/workflows/run/start_again.h"

namespace troupe::workflows {
namespace {

using Kind = Step::Kind;

// A turn hears at most so many new inputs, so that a wide workflow does not hold up its worker.
constexpr uint32_t kInputsOfTurnMax = 256;
// A function that has caught so many cancellations does so in a loop, and is thrown away.
constexpr uint32_t kRefusalsMax = 2 * kWorkflowStepsMax;
// A healthy call is answered within this time, also through a failover.
constexpr absl::Duration kCallOverdue = absl::Minutes(1);

// To turn larger arguments into JSON would slow down each call, only to show their beginning.
constexpr size_t kDescribedParamsBytesMax = 32 << 10;

// Ends code that is thrown away. It is no error, so that the code does not catch it.
struct Unwinding {};
// An entry among the errors of a section's tasks. Those before it may be of a race's losers.
struct EndOfRace {};

std::string Quoted(const char* word, std::string_view name) {
  return absl::StrCat(word, " \"", std::string(name), "\"");
}

// A section does not end while such a step is open, so that no compensation overtakes it.
bool HoldsUpSection(const Step& step) {
  return step.kind == Kind::CALL || step.kind == Kind::EFFECT || step.kind == Kind::CANCEL_CHILD;
}

// A call or a request is all in its step, but a lambda exists only if the replay has come by it.
bool LacksCode(const Undo& undo) {
  return (undo.kind == Undo::Kind::kStep || undo.kind == Undo::Kind::kFunction) && !undo.run;
}

std::string SayCodeIsGone(const Undo& undo) {
  return absl::StrCat("its code no longer gets to the ", undo.name,
                      ": run the earlier code, or use Patched()");
}

// `current` is how the running program describes the same request.
void RenewAccess(Undo& recorded, const std::string& current) {
  RecordedRequest request = RecordedRequest::Decode(recorded.arguments);
  request.TakeAccessFrom(RecordedRequest::Decode(current));
  recorded.arguments = request.Encode();
}

// A copy of the cluster sends no request that is older than its restore.
std::string WithTime(const std::string& recorded_request, int64_t noted_at) {
  RecordedRequest request = RecordedRequest::Decode(recorded_request);
  request.noted_at = absl::FromUnixNanos(noted_at);
  return request.Encode();
}

Log SilentLog() {
  struct Silence final : LogSink {
    bool Wants(LogLevel) const override { return false; }
    void Write(LogLevel, std::string_view, std::string_view, std::span<const LogField>) override {}
  };
  static Silence silence;
  return Log(silence, "");
}

}  // namespace

std::string NoteOfCall(const std::string& id, const Record& record, uint32_t step,
                       CallNote::Purpose purpose) {
  const CallNote note{.run = record.run,
                      .generation = record.generation,
                      .step = step,
                      .purpose = purpose,
                      .id_bytes = static_cast<uint32_t>(id.size())};
  return std::string(BytesOfNote(note)) + id;
}

Execution::Execution(Owner& owner, Histories& histories, std::string id, Lessons lessons)
    : owner_(owner), histories_(histories), id_(std::move(id)), lessons_(std::move(lessons)) {}

Execution::~Execution() noexcept {
  *self_ = nullptr;
  object_ = nullptr;
  code_ = {};
}

bool Execution::Matches(const Record& stored) const {
  return !stopped_ && phase_ != Phase::kEnded && !stored.ended() && stored.run == record_.run &&
         stored.heard == heard_;
}

// ---- What the workflow hears

Task<void> Execution::Run(ActorBase& object, Goal goal) {
  object_ = &object;
  has_changes_ = false;
  repeats_.clear();
  owner_.SetMetadata(metadata_);
  try {
    if (goal == Goal::kAdvance) histories_.RequireRoom();
    if (heard_ == 0 && !lessons_.repeats.empty()) VoidBugs();
    for (uint32_t fresh = 0; FindInput(goal, fresh); fresh += heard_ > record_.heard) {
      Input input = histories_.ReadInput(id_, heard_++);
      if (is_told_to_stop() && !replays()) Abandon(Cancelled());
      for (bool has_heard = false; !has_heard && !stopped_ && phase_ != Phase::kEnded;) {
        has_heard = !EndWaitBefore(input);
        if (has_heard) Hear(std::move(input));
        while (Proceed(has_heard)) {
          needs_rest_ = false;
          auto rested = rests_.MakePromise();
          when_loop_rests_.RequestLast();
          co_await rested;
        }
      }
    }
    if (goal == Goal::kAdvance && !abort_ && !record_.ended()) Store();
    // Without this, a replay would pass code that only its later compensations show to be unfit.
    if (goal == Goal::kReplay && !record_.forced) {
      for (const auto& [number, noted] : noted_) {
        if (!abort_ && EffectUndoneBy(noted) != Effect::kNone && LacksCode(noted.undo))
          Abort(Failed(SayCodeIsGone(noted.undo)));
      }
    }
  } catch (...) {
    Abort(internal::CaughtException());
  }
  if (stopped_) {
    *self_ = nullptr;
    code_ = {};
  }
  object_ = nullptr;
}

// Takes back the outcomes of the steps that are made again. If the history depends on one of them,
// the replay differs, and this is undone with the turn.
void Execution::VoidBugs() {
  record_ = histories_.Find(id_).value();
  if (record_.forced || !record_.stall) return;
  for (const auto& [step, input] : lessons_.repeats) {
    // An earlier turn with the same lessons may have repeated it already.
    if (histories_.ReadInput(id_, input).kind == Input::Kind::kVoid) continue;
    repeats_.emplace(step, input);
    record_.stall->repeat_at = kNever;
    record_.stall->repeated.push_back(step);
    histories_.MakeVoid(id_, record_, input);
    has_changes_ = true;
  }
}

// Returns true if there is another input that this turn should hear.
bool Execution::FindInput(Goal goal, uint32_t fresh_inputs) {
  if (abort_) return false;
  record_ = histories_.Find(id_).value();  // A step may have signalled or terminated it.
  if (stopped_ || phase_ == Phase::kEnded || record_.ended()) return false;
  if (goal == Goal::kReplay) return heard_ < record_.heard;
  if (fresh_inputs == kInputsOfTurnMax) return false;
  if (heard_ < record_.inputs) return true;
  const bool gives_up = TimeToGiveUp() <= Now();
  if (!gives_up && (timers_.empty() || timers_.begin()->first > Now())) return false;
  histories_.Add(id_, record_, {{gives_up ? Input::Kind::kGiveUp : Input::Kind::kTime}},
                 owner_.Now());
  return has_changes_ = true;
}

// Ends the first wait whose limit had passed when `input` arrived, and returns true if there is
// one. So a late signal never beats its limit, however late the workflow hears of both (W6). But a
// cancellation goes first, so that the function begins nothing new on its way to it.
bool Execution::EndWaitBefore(const Input& input) {
  if (input.kind == Input::Kind::kCancel || phase_ == Phase::kSkips) return false;
  const int64_t passed = input.kind == Input::Kind::kTime ? input.at : input.at - 1;
  for (const auto& [due, step] : timers_) {
    if (due > passed) break;
    // A wait that this very input has led to needs another, or a loop of them would never rest.
    if (open_.at(step).step.heard == heard_) continue;
    const uint32_t number = step;
    Open open = Close(number);
    const bool sleeps = open.step.kind == Kind::SLEEP;
    MarkWait(number, open.step, sleeps ? Step::Outcome::DONE : Step::Outcome::TIMED_OUT);
    open.node->Fulfill("");
    return needs_rest_ = true;
  }
  return false;
}

void Execution::Hear(Input input) {
  switch (input.kind) {
    case Input::Kind::kStart:
      owner_.SetMetadata(metadata_ = DecodeEntries(input.name));
      markers_ = Markers(record_.markers, lessons_.guess);
      if (record_.generation > 0) InheritChildren();
      if (phase_ == Phase::kRuns) BeginFunction(input.value);
      return;
    case Input::Kind::kValue:
    case Input::Kind::kError:
      return HearOutcome(std::move(input));
    case Input::Kind::kSignal:
      if (skipped_signals_.erase(heard_ - 1) > 0) return;
      for (const auto& [id, method] : owner_.type().methods) {
        if (method.params->schema().getProto().getId() == input.signal_type())
          owner_.RequireKnownParams(method, input.signal_message());
      }
      signals_[input.signal_type()].emplace(heard_ - 1, input.signal_message());
      return MatchSignals(input.signal_type());
    case Input::Kind::kCancel:
      cancelled_ = true;
      if (in_function() && phase_ != Phase::kSkips) Interrupt();
      return;
    case Input::Kind::kTime:
    case Input::Kind::kVoid:
    case Input::Kind::kChild:
      return;
    case Input::Kind::kGiveUp:
      effects_.NeedNoAnswers();
      if (record_.forced && in_function() && !replays()) Abandon(Cancelled());
      return GiveUpOldCalls(input.at);
  }
}

void Execution::HearOutcome(Input input) {
  const uint32_t number = input.step;
  if (number >= kFirstInheritedStep) return HearOfInheritedChild(number - kFirstInheritedStep);
  effect_of_.resize(steps_, Effect::kUnknown);
  if (number < steps_ && effect_of_[number] == Effect::kUnknown) effect_of_[number] = input.effect;
  const auto found = open_.find(number);
  if (found == open_.end()) return;  // The workflow no longer waits for it.
  bytes_ += input.value.size();
  const Kind kind = found->second.step.kind;
  const bool has_failed = input.kind == Input::Kind::kError;
  if (const Open& call = found->second; !has_failed && call.callee.type != 0)
    owner_.RequireKnownResults(call.callee.type, call.interface_id, call.method_id, input.value);

  if (const auto child = children_.find(found->second.step.value); child != children_.end()) {
    if (HearOfChild(child->second, kind, input)) children_.erase(child);
  }

  if (has_failed) {
    const kj::Exception error = DecodeError(input.value);
    if (IsBug(error)) bugs_.Add(number, found->second.step, heard_ - 1, error);
    // An effect or a child that has ended because of this workflow's cancellation passes it on.
    const bool cancels = cancelled_ && in_function() && kind != Kind::CALL &&
                         ErrorCodeOf(error) == kWorkflowCancelled;
    return cancels ? Reject(number, Cancelled()) : Reject(number, WithClass(error));
  }
  const Open open = Close(number);
  if (input.effect == Effect::kTaken) CompleteNotesOf(number, input.value);
  if (input.effect != Effect::kTaken && !open.forgiven) {
    unseen_errors_.emplace(number, Failed(absl::StrCat("nobody has awaited the ", open.step.name,
                                                       ", which was refused")));
  }
  if (open.node == nullptr) return;
  open.node->Fulfill(std::move(input.value));
  needs_rest_ = true;
}

// Makes the requests that undo `step` from its answer, and writes them into their notes, so that no
// code is needed to send them (W7). As with any request, one that is recorded already counts.
void Execution::CompleteNotesOf(uint32_t step, std::string_view answer) {
  while (const auto waiting = await_answers_.extract(step)) {
    const uint32_t number = waiting.mapped();
    const auto found = noted_.find(number);
    if (found == noted_.end()) continue;
    Undo& undo = found->second.undo;
    std::string made;
    const auto failure = kj::runCatchingExceptions([&] {
      made = undo.complete(answer);
      if (made.size() > kWorkflowValueBytesMax) Throw(TooLarge("a compensation", made.size()));
    });
    if (undo.kind == Undo::Kind::kRequest) {
      if (failure == nullptr) RenewAccess(undo, made);
      continue;
    }
    KJ_IF_MAYBE (error, failure) {
      found->second.why_incomplete = "it cannot be made from the answer: " + Words(*error);
      continue;
    }
    made = WithTime(made, StepOf(step).began);
    Step note = StepOf(number);
    note.name = Quoted("compensation",
                       "request to " + WithoutSecrets(RecordedRequest::Decode(made).request.url));
    note.value += made;
    new_bytes_ += made.size();
    undo.kind = Undo::Kind::kRequest;
    undo.name = note.name;
    undo.arguments = std::move(made);
    changed_[number] = std::move(note);
  }
}

// Takes the outcome of a step that concerns `child`. Returns true if the child no longer runs.
bool Execution::HearOfChild(Child& child, Step::Kind kind, const Input& outcome) {
  if (kind == Kind::RESULT) return outcome.effect != Effect::kUnknown;
  if (kind == Kind::CALL && outcome.kind != Input::Kind::kError) return false;
  // The awaits of a refused start would get the outcome of a workflow with other arguments. Those
  // that a cancellation has not ended wait for a workflow that another has started.
  for (const auto& [start, await] : child.awaits) {
    if (!open_.contains(await)) continue;
    if (kind == Kind::CANCEL_CHILD) {
      Reject(await, Cancelled());
    } else if (start == outcome.step) {
      effect_of_[await] = Effect::kNone;
      Reject(await, DecodeError(outcome.value));
    }
  }
  child.starts.erase(outcome.step);
  return kind == Kind::CANCEL_CHILD || (child.starts.empty() && !child.inherited);
}

// The function must have its children from the start, because it may fail at once.
void Execution::InheritChildren() {
  for (uint32_t number = 1; number < record_.inputs; ++number) {
    const Input input = histories_.ReadInput(id_, number);
    if (input.kind != Input::Kind::kChild) return;
    children_[input.value].inherited = true;
  }
}

// The child has ended. If a step of this generation concerns it, that step will hear so, too.
void Execution::HearOfInheritedChild(uint32_t input) {
  const auto child = children_.find(histories_.ReadInput(id_, input).value);
  if (child == children_.end()) return;
  child->second.inherited = false;
  if (child->second.starts.empty() && child->second.awaits.empty()) children_.erase(child);
}

// Returns when a workflow that was told to compensate no longer waits for its oldest call.
int64_t Execution::TimeToGiveUp() const {
  if (!record_.forced || phase_ != Phase::kBetween) return kNever;
  for (const auto& [number, open] : open_) {
    if (!open.step.is_wait() && open.step.kind != Kind::EFFECT)
      return open.step.began + absl::ToInt64Nanoseconds(kCallOverdue);
  }
  return kNever;
}

// Their effect stays unknown, so their compensations run.
void Execution::GiveUpOldCalls(int64_t now) {
  std::vector<uint32_t> old;
  for (const auto& [number, open] : open_) {
    if (!open.step.is_wait() && open.step.kind != Kind::EFFECT &&
        open.step.began <= now - absl::ToInt64Nanoseconds(kCallOverdue))
      old.push_back(number);
  }
  for (const uint32_t number : old) {
    Reject(number,
           Failed("an operator has given up the " + open_.at(number).step.name, ErrorCode::kEnded));
  }
}

void Execution::MatchSignals(uint64_t type) {
  auto& signals = signals_[type];
  while (!signals.empty() && receivers_.contains(type) && phase_ != Phase::kSkips) {
    const uint32_t number = *receivers_.at(type).begin();
    auto signal = signals.extract(signals.begin());
    Open open = Close(number);
    open.node->Fulfill(signal.mapped());
    handed_.emplace(number, Handed{std::move(open.step), signal.key(), std::move(signal.mapped())});
    needs_rest_ = true;
  }
}

// If code that is now skipped had read a signal by this step, no later section may get it again.
void Execution::ForgetSignal(const Step& receive) {
  if (receive.kind != Kind::RECEIVE || receive.link == kNoStep) return;
  if (signals_[receive.checksum].erase(receive.link) == 0) skipped_signals_.insert(receive.link);
}

// Takes a step out of `open_` and its indexes.
Execution::Open Execution::Close(uint32_t number) {
  Open open = std::move(open_.extract(number).mapped());
  busy_ -= HoldsUpSection(open.step);
  if (open.step.is_wait()) timers_.erase({open.step.due, number});
  if (open.step.kind == Kind::EFFECT) effects_.Remove(number);
  if (open.step.kind == Kind::RECEIVE) {
    const auto receivers = receivers_.find(open.step.checksum);
    receivers->second.erase(number);
    if (receivers->second.empty()) receivers_.erase(receivers);
  }
  return open;
}

void Execution::Reject(uint32_t number, const kj::Exception& error) {
  const Open open = Close(number);
  if (open.step.is_wait()) {
    MarkWait(number, open.step, Step::Outcome::DROPPED);
  } else if (!open.forgiven) {
    const std::string prefix = "nobody has awaited the " + open.step.name + ", which has failed: ";
    unseen_errors_.emplace(number, IsCancelled(error) ? kj::cp(error) : WithPrefix(prefix, error));
  }
  if (open.node == nullptr) return;
  open.node->Reject(kj::cp(error));
  needs_rest_ = true;
}

// Notes how a wait has ended, unless the history knows that already. Code that was stopped drops
// its waits, too, but the next execution goes on with them.
void Execution::MarkWait(uint32_t number, Step step, Step::Outcome outcome, uint32_t input) {
  if (stopped_ || step.outcome != Step::Outcome::OPEN) return;
  step.outcome = outcome;
  step.link = input;
  step.value = recorded::Encode(Now());
  changed_[number] = std::move(step);
}

void Execution::OnSeen(uint32_t number, const kj::Maybe<kj::Exception>& error) {
  KJ_IF_MAYBE (e, error) {
    refusals_ += IsCancelled(*e);
    has_got_cancelled_ |= cancelled_ && IsCancelled(*e);
    bugs_.OnSeen(number, steps_);
  }
  unseen_errors_.erase(number);
  if (auto handed = handed_.extract(number)) {
    bytes_ += handed.mapped().message.size();
    MarkWait(number, std::move(handed.mapped().step), Step::Outcome::DONE, handed.mapped().input);
  }
}

// A wait ends with its task. All other steps go on.
void Execution::OnDropped(uint32_t number) {
  if (drops_losers_) Forgive(number);
  std::optional<Step> wait;
  if (auto handed = handed_.extract(number)) {
    wait = std::move(handed.mapped().step);
    signals_[wait->checksum].emplace(handed.mapped().input, std::move(handed.mapped().message));
  } else if (const auto found = open_.find(number); found != open_.end()) {
    found->second.node = nullptr;
    if (drops_losers_ && found->second.step.kind == Kind::EFFECT) effects_.GiveUp(number);
    if (found->second.step.is_wait()) wait = Close(number).step;
  }
  if (!wait) return;
  if (phase_ == Phase::kSkips) ForgetSignal(*wait);
  MarkWait(number, *wait, Step::Outcome::DROPPED);
  if (wait->kind == Kind::RECEIVE) MatchSignals(wait->checksum);
}

// Only generated code knows that a call starts a workflow, and it says so just after the call.
void Execution::OnChild(uint32_t number, uint64_t result_interface, std::string_view id) {
  const auto found = open_.find(number);
  if (found == open_.end()) return;
  Open& open = found->second;
  open.step.value = OtherWorkflow{open.callee, result_interface, std::string(id)}.Encode();
  children_[open.step.value].starts.insert(number);
  if (const auto is_new = changed_.find(number); is_new != changed_.end())
    is_new->second.value = open.step.value;
}

void Execution::Forgive(uint32_t number) {
  unseen_errors_.erase(number);
  if (const auto found = open_.find(number); found != open_.end()) found->second.forgiven = true;
}

// ---- Sections

// Takes the workflow through its phases as far as it gets. Returns true if code may be ready to
// run, after which it must be called again. With `has_heard_input`, all the steps that follow from
// the present input are due.
bool Execution::Proceed(bool has_heard_input) {
  while (!stopped_) {
    if (phase_ == Phase::kSkips) {
      if (Skip()) continue;
      return false;
    }
    if (phase_ == Phase::kEnded) return false;
    if (needs_rest_) return true;
    if (phase_ == Phase::kRuns && returned_) {
      OnReturned();
    } else if (phase_ == Phase::kDrains && !error_ && !unseen_errors_.empty()) {
      FailSection(kj::cp(unseen_errors_.begin()->second));
    } else if (phase_ == Phase::kDrains && busy_ == 0) {
      EndSection();
    } else if (phase_ == Phase::kBetween && busy_ == 0) {
      BeginCompensation();
    } else if (has_heard_input && steps_ < record_.steps &&
               histories_.ReadStep(id_, steps_).heard <= heard_) {
      Diverge("nothing");
    } else if (phase_ == Phase::kRuns && open_.empty()) {
      Reprove("it waits for something that is not recorded: await only its steps");
    } else {
      return false;
    }
  }
  return false;
}

void Execution::BeginFunction(const std::string& params) {
  const ActorType& type = owner_.type();
  const MethodInfo* method = type.FindMethod(record_.interface_id, record_.method_id);
  const WorkflowCaller caller = CallerOf(type);
  if (caller == nullptr || method == nullptr || !method->HasAnnotation(kWorkflowAnnotation))
    return Reprove("its method is no workflow in this program");
  owner_.RequireKnownParams(*method, params);
  params_.emplace(Payload::Own(CopyWords(std::string_view(params))), Origin());
  BeginCode(
      [&] { return caller(*this, record_.interface_id, record_.method_id, params_->Struct()); });
}

// Begins the section of the last compensation that is due, or ends the workflow.
void Execution::BeginCompensation() {
  while (!noted_.empty()) {
    Noted noted = std::move(noted_.extract(std::prev(noted_.end())).mapped());
    const Effect effect = EffectUndoneBy(noted);
    if (effect == Effect::kNone) continue;
    compensation_ = {.undo = noted.undo, .effect = effect, .first_step = steps_};
    unseen_errors_.clear();
    // Of a compensation that has ended, a replay needs only the outcome.
    phase_ = sections_ < record_.sections ? Phase::kSkips : Phase::kRuns;
    if (phase_ == Phase::kSkips) return;
    if (LacksCode(noted.undo)) return Reprove(SayCodeIsGone(noted.undo));
    if (noted.undo.kind == Undo::Kind::kRequestOfAnswer)
      return BeginCode([&] { return Task<void>(kj::Promise<void>(WhyIncomplete(noted))); });
    return BeginCode([&] { return Compensate(*this, std::move(noted.undo), effect); });
  }
  phase_ = Phase::kEnded;
}

Step Execution::StepOf(uint32_t number) const {
  const auto unstored = changed_.find(number);
  return unstored != changed_.end() ? unstored->second : histories_.ReadStep(id_, number);
}

// Tells an operator how to find out what the step has done.
kj::Exception Execution::WhyIncomplete(const Noted& noted) const {
  const Step step = StepOf(noted.step);
  return Failed(absl::StrCat(noted.why_incomplete.empty()
                                 ? "it has no answer from which it could be made"
                                 : noted.why_incomplete,
                             "; ask the service about step ", noted.step, ", the ", step.name,
                             ", whose idempotency key is ", KeyOfEffect(record_, noted.step, step),
                             " unless the program has set one"));
}

Effect Execution::EffectUndoneBy(const Noted& noted) const {
  if (noted.step == kNoStep) return Effect::kTaken;
  return noted.step < effect_of_.size() ? effect_of_[noted.step] : Effect::kUnknown;
}

void Execution::BeginCode(kj::FunctionParam<Task<void>()> code) {
  tasks_ = TaskGroup::Begin();
  kj::Promise<void> running = tasks_.Run([&] { return RunAs(UserCode::Current(), code); });
  returned_ = IsReadyNow(running);
  if (returned_) return;
  code_ = Continuation(kj::mv(running), [this](kj::Maybe<kj::Exception>&& error) {
    if (phase_ != Phase::kRuns) return;
    returned_ = true;
    KJ_IF_MAYBE (e, error) error_.emplace(kj::mv(*e));
  });
  needs_rest_ = true;
}

void Execution::OnReturned() {
  phase_ = Phase::kDrains;
  if (in_function() && !error_ && refusals_ > 0) error_.emplace(Cancelled());
  if (in_function() && !error_ && results_.size() > kWorkflowValueBytesMax)
    error_.emplace(TooLarge("its results", results_.size()));
  std::optional<kj::Exception> error = error_ ? std::move(error_) : FindUnawaitedTask();
  error_.reset();
  if (error) FailSection(*std::move(error));
}

// A function of the workflow may have got the error of a step, and passed it on to nobody (W3).
std::optional<kj::Exception> Execution::FindUnawaitedTask() const {
  std::optional<kj::Exception> first;
  for (const TaskGroup::Unawaited& task : tasks_.Close()) {
    if (task.source.type() == typeid(EndOfRace)) {
      first.reset();
    } else if (!first) {
      first.emplace(WithPrefix("nobody has awaited the task, which has failed: ", task.error));
    }
  }
  return first;
}

// A bug decides nothing, unless the history or an operator has ended the section already (W13).
void Execution::FailSection(kj::Exception error) {
  if (!IsBug(error)) {
    error_.emplace(kj::mv(error));
    return Interrupt();
  }
  if (replays() && TryNextGuess()) return;
  if (may_abandon()) return Abandon(kj::mv(error));
  to_repeat_ = bugs_.ToRepeat(error, record_.steps);
  Abort(bugs_.Explain(error));
}

// Ends all that is open as soon as that is safe, because the section is cancelled or has failed.
// Only calls go on as they are, since they always end soon.
void Execution::Interrupt() {
  std::vector<uint32_t> waits;
  for (auto& [number, open] : open_) {
    if (open.step.kind == Kind::EFFECT) effects_.GiveUp(number);
    const bool awaits_other =
        open.step.kind == Kind::RESULT && !children_.contains(open.step.value);
    open.forgiven |= awaits_other;
    if (open.step.is_wait() || awaits_other) waits.push_back(number);
  }
  for (const uint32_t number : waits) Reject(number, Cancelled());
  for (const auto& [child, state] : children_) {
    if (!state.cancelled) CancelChild(child);
  }
}

void Execution::EndSection() {
  if (in_function() && !error_ && refusals_ > 0) error_.emplace(Cancelled());
  if (in_function() && !error_) {
    // A workflow that has completed is never replayed, so this one had gone on.
    if (replays()) return Diverge("its end");
    phase_ = Phase::kEnded;
  } else if (const auto end = Take(EndStep())) {
    CloseSection(*end);
  }
}

// Reads the steps of the present section, as far as the inputs so far have led. Returns true if the
// section is closed then.
bool Execution::Skip() {
  code_ = {};
  needs_rest_ = false;
  while (steps_ < record_.steps) {
    Step step = histories_.ReadStep(id_, steps_);
    if (step.heard > heard_) return false;
    const Taken taken{steps_++, std::move(step), false};
    if (taken.step.kind == Kind::END) return CloseSection(taken), true;
    taken.step.is_wait() ? ForgetSignal(taken.step) : Register(taken);
  }
  if (replays()) return false;
  // The history has no end for this section, so an operator has asked for one.
  const bool is_cancelled = in_function() && !(error_ && IsBug(*error_));
  if (is_cancelled) error_.emplace(Failed("an operator has told it to compensate"));
  Step end = EndStep();
  if (is_cancelled) end.link = static_cast<uint32_t>(Status::CANCELLED);
  CloseSection(Append(std::move(end)));
  return true;
}

Step Execution::EndStep() const {
  Step end{{Kind::END}, "end of the " + (in_function() ? "function" : compensation_.undo.name)};
  if (!error_) return end;
  end.failures = 1;
  end.value = EncodeError(*error_);
  end.link = static_cast<uint32_t>(IsCancelled(*error_) ? Status::CANCELLED : Status::FAILED);
  return end;
}

// The outcome is the recorded one, even if the code of this program would end otherwise.
void Execution::CloseSection(const Taken& end) {
  const bool has_failed = end.step.failures > 0;
  if (in_function()) {
    failure_.emplace(DecodeError(end.step.value));
    status_ = static_cast<Status>(end.step.link);
    if (end.is_new && status_ == Status::FAILED) owner_.OnError(id_, record_, *error_);
  } else if (has_failed) {
    const std::string why = Words(DecodeError(end.step.value));
    if (failed_compensations_++ == 0)
      first_failed_compensation_ = compensation_.undo.name + ": " + why;
    if (end.is_new) {
      compensation_.end_step = end.number;
      given_up_.emplace_back(compensation_, why);
      owner_.OnError(id_, record_, *error_);
    }
  }
  ++sections_;
  section_began_ = steps_;
  phase_ = Phase::kBetween;
  returned_ = false;
  error_.reset();
  for (auto& [number, open] : open_) open.forgiven = true;
  if (has_failed) Interrupt();
}

// Code that catches errors in a loop might never rest, so these two do not wait for that.
void Execution::Stop() {
  stopped_ = true;
  rests_.Fulfill();
}

void Execution::Abandon(kj::Exception why) {
  if (phase_ != Phase::kRuns && phase_ != Phase::kDrains) return;
  phase_ = Phase::kSkips;
  error_.emplace(kj::mv(why));
  rests_.Fulfill();
}

void Execution::Abort(kj::Exception why) {
  if (!abort_) abort_.emplace(kj::mv(why));
  Stop();
}

// True if the workflow can go on without the code of this section.
bool Execution::may_abandon() const {
  return phase_ != Phase::kBetween && (record_.forced || sections_ < record_.sections);
}

// The code has broken a rule. That makes the workflow stuck, unless it can do without this code.
void Execution::Reprove(std::string_view mistake) {
  may_abandon() ? Abandon(Failed(mistake)) : Abort(Failed(mistake));
}

// Returns true if the replay may differ only because it has guessed a wrong answer of Patched().
bool Execution::TryNextGuess() {
  next_guess_ = markers_.OnDivergence(steps_);
  if (next_guess_) Abort(Overloaded("it is replayed with other answers of Patched()"));
  return next_guess_.has_value();
}

void Execution::Diverge(const std::string& instead) {
  const std::string before =
      steps_ < record_.steps ? histories_.ReadStep(id_, steps_).name : "nothing yet";
  if (stopped_ || TryNextGuess()) return;
  Reprove(absl::StrCat("its code differs from its history: step ", steps_, " was ", before,
                       ", and is now ", instead, "; run the earlier code, or use Patched()"));
}

// ---- What the workflow does

class Execution::CallsOrigin final : public CallOrigin {
 public:
  enum class Use : uint8_t { kStep, kCompensation, kSuccessor };
  CallsOrigin(Execution& of, Use use)
      : execution_(of.self_), of_turns_(of.owner_.OriginOfTurns()), use_(use) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    auto* const execution = static_cast<Execution*>(*execution_);
    // A step may have put the ref into the actor's state, or may call it.
    if (execution == nullptr || (use_ == Use::kStep && !execution->runs_own_code()))
      return of_turns_->Call(target, interface_id, method_id, std::move(params), options);
    if (use_ == Use::kStep)
      return execution->Call(target, interface_id, method_id, params, options);
    if (use_ == Use::kCompensation)
      return execution->DescribeCall(target, interface_id, method_id, params, options.metadata);
    execution->NameSuccessor(interface_id, method_id, params);
    return kj::NEVER_DONE;
  }
  kj::Promise<Payload> Refuse(kj::Exception&& why) override { Throw(why); }

 private:
  const StepNode::SharedListener execution_;
  kj::Own<CallOrigin> of_turns_;
  const Use use_;
};

kj::Own<CallOrigin> Execution::Origin() {
  return kj::refcounted<CallsOrigin>(*this, CallsOrigin::Use::kStep);
}
kj::Own<CallOrigin> Execution::LaterOrigin() {
  return kj::refcounted<CallsOrigin>(*this, CallsOrigin::Use::kCompensation);
}
kj::Own<CallOrigin> Execution::SuccessorOrigin() {
  return kj::refcounted<CallsOrigin>(*this, CallsOrigin::Use::kSuccessor);
}

const Log& Execution::log() const {
  static const Log silent = SilentLog();
  if (replays()) return silent;
  if (!log_) log_ = owner_.log().With({{"actor", owner_.NameOf(actor())}, {"workflow", id_}});
  return *log_;
}

void* Execution::FindProvided(ProvidedType type) const {
  Require(object_ != nullptr, "call Use() in the workflow, and not in the lambda of Offload()");
  return owner_.FindProvided(*object_, type);
}

bool Execution::HistoryIsLong() const {
  return steps_ >= kWorkflowStepsMax / 2 || bytes_ >= kWorkflowBytesMax / 2;
}

bool Execution::Patched(std::string_view change) {
  using enum Markers::Asked;
  std::optional<bool> answer;
  if (!runs_own_code()) {
    Abort(Failed("it uses its Workflow within a step, which a replay skips"));
  } else if (change.size() > kWorkflowNameBytesMax ||
             !(answer = markers_.Answer(change, replays() ? kInReplay : kInNewWork,
                                        [&] { return owner_.IsMarkerOn(change); }))) {
    Reprove(absl::StrCat("expected at most ", kMarkersMax,
                         " different names in Patched(), of up to ", kWorkflowNameBytesMax,
                         " bytes: give each change one fixed name"));
  }
  return answer.value_or(false);
}

// Returns the step as the history has it, or adds it. Returns nothing if the code must stop.
std::optional<Execution::Taken> Execution::Take(Step step) {
  if (!runs_own_code()) Abort(Failed("it uses its Workflow within a step, which a replay skips"));
  // Otherwise the successor would begin much later, and repeat the work in between.
  if (successor_ && in_function() && phase_ == Phase::kRuns && step.kind != Kind::CANCEL_CHILD)
    Reprove("it makes a step after ContinueAs(): write co_return before that");
  if (stopped_ || phase_ == Phase::kSkips) return std::nullopt;
  step.heard = heard_;
  if (replays()) {
    if (steps_ < record_.steps) {
      Step known = histories_.ReadStep(id_, steps_);
      if (step.Repeats(known)) return Taken{steps_++, std::move(known), false};
    }
    if (step.kind == Kind::END && error_) step.name += ", by the error: " + Words(*error_);
    Diverge(
        DescribeInstead(steps_ < record_.steps ? histories_.ReadStep(id_, steps_) : Step(), step));
    return std::nullopt;
  }
  if (is_told_to_stop()) {
    Abandon(Cancelled());
    return std::nullopt;
  }
  // A full history must still leave room to compensate.
  const bool is_full = steps_ - section_began_ >= kWorkflowStepsMax ||
                       (in_function() && record_.bytes + new_bytes_ > kWorkflowBytesMax);
  if (is_full && step.kind != Kind::END && step.kind != Kind::CANCEL_CHILD) {
    Reprove(absl::StrCat("its history is full, at ", kWorkflowStepsMax, " steps or ",
                         kWorkflowBytesMax >> 20, " MiB: let it ContinueAs() its successor"));
    return std::nullopt;
  }
  if (has_changes_ && steps_ == lessons_.alone) {
    Stop();
    return std::nullopt;
  }
  return Append(std::move(step));
}

Execution::Taken Execution::Append(Step step) {
  // A history only grows at its end. A new step that replaced a stored one, or followed from an
  // input that was heard before, would let the next replay take another way.
  TROUPE_INVARIANT(!replays() && !changed_.contains(steps_), id_, steps_, record_.steps, heard_,
                   record_.heard);
  has_changes_ = true;
  step.heard = heard_;
  step.began = Now();
  step.name.resize(std::min(step.name.size(), kWorkflowNameBytesMax));
  new_bytes_ += step.value.size();
  const uint32_t number = steps_++;
  return {number, changed_[number] = std::move(step), true};
}

// Keeps the books for a step. It needs nothing but the step, so it also works for skipped code.
void Execution::Register(const Taken& taken) {
  const auto& [number, step, is_new] = taken;
  switch (step.kind) {
    case Kind::STEP:
    case Kind::END:
      return;
    case Kind::NOTE: {
      // A replay would find a request that is made from an answer before the code has made it.
      if (Undo::Kind(step.value.at(0)) != Undo::Kind::kRequestOfAnswer) bytes_ += step.value.size();
      noted_.emplace(number, Noted{UndoOfNote(step), step.link});
      return;
    }
    case Kind::WITHDRAW:
      noted_.erase(step.link);
      return;
    case Kind::COMMIT:
      return noted_.clear();
    case Kind::RECEIVE:
      receivers_[step.checksum].insert(number);
      [[fallthrough]];
    case Kind::SLEEP:
      if (step.due != kNever) timers_.emplace(step.due, number);
      break;
    case Kind::CALL:
      if (!step.value.empty()) children_[step.value].starts.insert(number);
      break;
    case Kind::RESULT:
      if (const auto child = children_.find(step.value); child != children_.end()) {
        const std::set<uint32_t>& starts = child->second.starts;
        child->second.awaits.emplace_back(starts.empty() ? kNoStep : *starts.rbegin(), number);
      }
      break;
    case Kind::CANCEL_CHILD:
      if (const auto child = children_.find(step.value); child != children_.end())
        child->second.cancelled = true;
      break;
    case Kind::EFFECT:
      // Skipped code has no attempt. But its section has failed, so the effect is given up.
      if (phase_ != Phase::kSkips) break;
      effects_.Add(number, {step, "", {}, {}});
      effects_.GiveUp(number);
      break;
  }
  busy_ += HoldsUpSection(step);
  open_.emplace(number, Open{.step = step, .forgiven = step.kind == Kind::CANCEL_CHILD});
}

// Lets `describe` say what operators should see of a new step.
void Execution::AddDetails(const Taken& taken, kj::FunctionParam<void(StepDetails&)> describe) {
  if (!taken.is_new || owner_.format_level() < kLevelOfDetails) return;
  StepDetails details;
  describe(details);
  changed_.at(taken.number).details = details.Encode(taken.number);
}

// The message itself is cheaper than its JSON, and obeys a $Troupe.secret that is added later.
void Execution::AddArguments(StepDetails& details, uint32_t number, const Payload& params,
                             const SendOptions& options) {
  const ActorType* const callee = owner_.types().Find(details.callee_type);
  const MethodInfo* const method =
      callee ? callee->FindMethod(details.interface_id, details.method_id) : nullptr;
  const auto schema = method ? method->params->schema() : SchemaOfParams(options);
  const size_t bytes = params.bytes().size();
  if (method != nullptr && bytes <= StepDetails::BytesMaxOfStep(number)) {
    details.params = params.bytes();
    return;
  }
  details.arguments = absl::StrCat("(", bytes, " bytes)");
  if (!schema || bytes > kDescribedParamsBytesMax) return;
  (void)kj::runCatchingExceptions([&] {
    IncomingMessage message(params, Origin());
    details.arguments = owner_.JsonOf(message.root().getAs<capnp::DynamicStruct>(*schema));
  });
}

// Code that has caught its cancellation must change nothing more. But a step that the history has
// already is replayed.
void Execution::RefuseIfCancelled(const Step& step) {
  if (!has_got_cancelled_ || !in_function() || !runs_own_code()) return;
  if (steps_ < record_.steps) {
    const Step known = histories_.ReadStep(id_, steps_);
    if (known.kind == step.kind && known.checksum == step.checksum) return;
  }
  throw Cancelled();
}

std::string Execution::RunStep(std::string_view name, std::string_view tag,
                               kj::FunctionParam<std::string(ActorBase&)> work) {
  const bool alone = !has_changes_;
  Step wanted{{.kind = Kind::STEP, .checksum = Checksum(Checksum(0, name), tag)},
              Quoted("step", name)};
  RefuseIfCancelled(wanted);
  auto taken = Take(std::move(wanted));
  if (!taken) throw Unwinding();
  Step& step = taken->step;
  if (step.failures > 0) Throw(WithClass(DecodeError(step.value)));
  if (taken->is_new) {
    runs_step_ = true;
    const auto failure = kj::runCatchingExceptions([&] {
      const TaskGroup::Scope no_group{TaskGroup()};  // A replay would not have the step's tasks.
      step.value = work(*object_);
      if (step.value.size() > kWorkflowValueBytesMax)
        Throw(TooLarge("the result of " + step.name, step.value.size()));
    });
    runs_step_ = false;
    // The code must not see the error before the turn is undone, and the error is recorded (W2).
    KJ_IF_MAYBE (error, failure) {
      if (IsBug(*error) && !record_.forced) Abort(StepBugs().Explain(*error));
      step.failures = 1;
      step.value = EncodeError(*error);
      if (!stopped_ && !IsPassing(failure)) thrown_ = {taken->number, step, alone};
      Abort(*error);
    }
    if (stopped_) throw Unwinding();
    new_bytes_ += step.value.size();
    changed_.at(taken->number).value = step.value;
    auto describe = [&](StepDetails& details) {
      details.tag = tag;
      details.secrets = owner_.SecretsOfStateIn(step.value);
    };
    if (!step.value.empty()) AddDetails(*taken, describe);
  }
  bytes_ += step.value.size();
  return std::move(step.value);
}

// A stored error knows only the id of its struct.
kj::Exception Execution::WithClass(kj::Exception error) const {
  const auto value = internal::FindValue(error);
  if (!value) return error;
  for (const auto& [id, type] : owner_.types().types()) {
    for (const MethodError& declared : type.errors) {
      if (declared.known->id == value->id) AttachValue(error, *value, declared.known);
    }
  }
  return error;
}

// Returns the promise of a step that has not begun, and so is in no history.
kj::Promise<std::string> Execution::Refuse(kj::Exception error) {
  auto* const node = new StepNode(self_, kNoStep);
  node->Reject(kj::mv(error));
  return node->AsPromise<std::string>();
}

// Makes a step that ends later. `begin` does what is special to its kind.
kj::Promise<std::string> Execution::Await(Step step, kj::FunctionParam<void(const Taken&)> begin) {
  if (cancelled_ && in_function()) {
    // Work that is left out counts, even if the function never awaits it.
    refusals_ += !step.is_wait();
    if (refusals_ < kRefusalsMax) return Refuse(Cancelled());
    returned_ = true;
  }
  const auto taken = returned_ ? std::nullopt : Take(std::move(step));
  if (!taken) return (new StepNode(self_, kNoStep))->AsPromise<std::string>();  // Never ends.
  Register(*taken);
  auto* const node = open_.at(taken->number).node = new StepNode(self_, taken->number);
  auto promise = node->AsPromise<std::string>();
  // The code must not see such an error, because a replay would not.
  KJ_IF_MAYBE (error, kj::runCatchingExceptions([&] { begin(*taken); })) Abort(*error);
  return promise;
}

kj::Promise<std::string> Execution::Sleep(absl::Duration time, absl::Time until) {
  const int64_t due = std::max(Now(std::max(time, absl::ZeroDuration())), absl::ToUnixNanos(until));
  return Await({{.kind = Kind::SLEEP, .due = due}, "sleep"}, [](const Taken&) {});
}

kj::Promise<std::string> Execution::Receive(uint64_t signal, std::string_view name,
                                            absl::Duration limit) {
  const int64_t due = Now(std::max(limit, absl::ZeroDuration()));
  return Await({{.kind = Kind::RECEIVE, .checksum = signal, .due = due}, Quoted("signal", name)},
               [&](const Taken&) { MatchSignals(signal); });
}

kj::Promise<std::string> Execution::Perform(std::string name, std::string_view what,
                                            RetryPolicy policy, Attempt attempt) {
  Step step{{.kind = Kind::EFFECT, .checksum = Checksum(0, what), .due = 0}, std::move(name)};
  return ReportIfCutShort(Await(std::move(step), [&](const Taken& taken) {
    if (attempt.describe) AddDetails(taken, attempt.describe);
    effects_.Add(taken.number, {taken.is_new ? changed_.at(taken.number) : taken.step,
                                KeyOfEffect(record_, taken.number, taken.step), policy,
                                std::move(attempt), !taken.is_new});
  }));
}

std::string Execution::NameOfCall(const ActorId& target, uint64_t interface_id,
                                  uint16_t method_id) const {
  const ActorType* type = owner_.types().Find(target.type);
  const MethodInfo* method = type == nullptr ? nullptr : type->FindMethod(interface_id, method_id);
  return absl::StrCat("call ", method != nullptr ? method->name + " " : "", "on ",
                      owner_.NameOf(target));
}

kj::Promise<Payload> Execution::Call(const ActorId& target, uint64_t interface_id,
                                     uint16_t method_id, const Payload& params,
                                     const SendOptions& options) {
  const CallMetadata& metadata = options.metadata;
  const auto to_payload = [](std::string&& results) { return PayloadOf(results); };
  // A client may have chosen the target. If Tell() refused it, the workflow would be stuck for
  // ever.
  if (target.type == 0 || IsObserverKey(target.key) || IsChildKey(target.key) ||
      target.key.size() > kKeyBytesMax) {
    return MapResult(
        Refuse(Failed("a workflow can call only actors: tell an observer within a step")),
        to_payload);
  }
  IncomingMessage message(params, Origin());
  const capnp::AnyStruct::Reader arguments = message.Struct();
  const CallChecksum checksum(target, interface_id, method_id, arguments, SchemaOfParams(options));
  Step step{{.kind = Kind::CALL, .checksum = checksum.AtLevel(owner_.format_level())},
            NameOfCall(target, interface_id, method_id)};
  if (steps_ < record_.steps) {  // The history may have the form of another format level.
    const uint64_t known = histories_.ReadStep(id_, steps_).checksum;
    if (known != step.checksum && checksum.Matches(known)) step.checksum = known;
  }
  const bool awaits_result = AwaitsResult(interface_id, method_id);
  if (awaits_result) {
    step.kind = Kind::RESULT;
    step.value = OtherWorkflow{target, interface_id, IdIn(arguments)}.Encode();
  }
  auto send = [&](const Taken& taken) {
    Open& open = open_.at(taken.number);
    open.callee = target;
    open.interface_id = interface_id;
    open.method_id = method_id;
    AddDetails(taken, [&](StepDetails& details) {
      details = {.callee_type = target.type, .interface_id = interface_id, .method_id = method_id};
      AddArguments(details, taken.number, params, options);
    });
    if (!taken.is_new && !repeats_.contains(taken.number)) return;
    Send(taken.number, awaits_result ? CallNote::Purpose::kResult : CallNote::Purpose::kCall,
         target, interface_id, method_id, params, metadata);
  };
  auto answer = MapResult(Await(std::move(step), send), to_payload);
  const ActorType* const callee = owner_.types().Find(target.type);
  const MethodInfo* const method = callee ? callee->FindMethod(interface_id, method_id) : nullptr;
  const bool only_reads = awaits_result || (method != nullptr && method->read_only);
  return only_reads ? kj::mv(answer) : ReportIfCutShort(kj::mv(answer));
}

void Execution::Send(uint32_t number, CallNote::Purpose purpose, const ActorId& target,
                     uint64_t interface_id, uint16_t method_id, const Payload& params,
                     const CallMetadata& metadata) {
  owner_.Tell(target, interface_id, method_id, params, metadata,
              NoteOfCall(id_, record_, number, purpose));
}

// The call follows the one that has started the child, and is answered when the child has ended.
void Execution::CancelChild(const std::string& child) {
  const OtherWorkflow other = OtherWorkflow::Decode(child);
  refusals_ += cancelled_;
  const auto taken =
      Take({{.kind = Kind::CANCEL_CHILD, .checksum = Checksum(0, child)},
            Quoted("cancellation of", other.id) + " on " + owner_.NameOf(other.actor),
            child});
  if (!taken) return;
  Register(*taken);
  if (taken->is_new) AskChild(child, taken->number, CallNote::Purpose::kCancelChild);
}

void Execution::AskChild(const std::string& child, uint32_t step, CallNote::Purpose purpose) {
  const OtherWorkflow other = OtherWorkflow::Decode(child);
  Send(step, purpose, other.actor, other.result_interface, kResultMethod, ParamsForResult(other.id),
       {});
}

void Execution::DropLosers(kj::FunctionParam<void()> drop) {
  const bool before = std::exchange(drops_losers_, true);
  KJ_DEFER(drops_losers_ = before);
  drop();
  if (tasks_.FirstUnawaited() != nullptr) (void)tasks_.Add(Failed("a race has ended"), EndOfRace());
}

kj::Promise<Payload> Execution::DescribeCall(const ActorId& target, uint64_t interface_id,
                                             uint16_t method_id, const Payload& params,
                                             const CallMetadata& metadata) {
  if (AwaitsResult(interface_id, method_id)) return kj::NEVER_DONE;  // Note() refuses it.
  const CompensatingCall call(target, interface_id, method_id, EncodeEntries(metadata),
                              params.bytes());
  auto* const node =
      new LaterNode({Undo::Kind::kCall, NameOfCall(target, interface_id, method_id),
                     recorded::Encode(std::pair(interface_id, method_id)), recorded::Encode(call)});
  return node->AsPromise<Payload>();
}

void Execution::Note(Undo* undo, kj::_::PromiseNode* step) {
  if (!in_function()) return Reprove("a compensation cannot note compensations");
  if (undo == nullptr)
    return Reprove("it passes an ordinary call as a compensation: make it by flow.Later(ref)");
  uint32_t undone = kNoStep;
  if (step != nullptr) {
    const auto* node = dynamic_cast<StepNode*>(TracedNode::Below(*step));
    if (node == nullptr || !node->BelongsTo(*this)) {
      return Reprove(
          "Undoable() needs the task of one call, request, Offload() or Result(): for a function, "
          "use it within that function");
    }
    if ((undone = node->step()) == kNoStep) return;  // It has never begun.
  }
  if (undo->arguments.size() > kWorkflowValueBytesMax)
    return Reprove(Words(TooLarge("a compensation", undo->arguments.size())));
  // The arguments are not compared, because the recorded ones count.
  const auto kind = static_cast<uint64_t>(undo->kind);
  const auto taken = Take({{.kind = Kind::NOTE,
                            .checksum = Checksum(kind << 32 | undone, undo->identity),
                            .link = undone},
                           Quoted("compensation", undo->name),
                           static_cast<char>(kind) + (undo->kind == Undo::Kind::kRequest
                                                          ? WithTime(undo->arguments, Now())
                                                          : undo->arguments)});
  if (!taken) return;
  Register(*taken);
  Undo& noted = noted_.at(taken->number).undo;
  noted.run = undo->run;
  if (undo->kind == Undo::Kind::kStep || undo->kind == Undo::Kind::kFunction) {
    // The identity of a lambda is its name and the tag of its arguments.
    const std::string tag = undo->identity.substr(undo->name.size());
    AddDetails(*taken, [&](StepDetails& details) { details.tag = tag; });
  }
  undo->noted.push_back(taken->number);
  if (undo->kind == Undo::Kind::kRequest) RenewAccess(noted, undo->arguments);
  if (undo->kind != Undo::Kind::kRequestOfAnswer) return;
  noted.complete = undo->complete;
  await_answers_.emplace(undone, taken->number);
  if (open_.contains(undone)) {
    if (!record_.forced) effects_.NeedAnswer(undone);
  } else if (EffectUndoneBy(noted_.at(taken->number)) == Effect::kTaken) {
    CompleteNotesOf(undone, OutcomeOf(histories_, id_, record_, undone).value().value);
  }
}

void Execution::Withdraw(Undo* undo) {
  if (undo == nullptr) return Note(undo, nullptr);
  for (const uint32_t note : std::exchange(undo->noted, {})) {
    const auto taken = Take({{.kind = Kind::WITHDRAW, .checksum = note, .link = note},
                             Quoted("withdrawal of", undo->name)});
    if (taken) Register(*taken);
  }
}

void Execution::Commit() {
  if (const auto taken = Take({{Kind::COMMIT}, "commit"})) Register(*taken);
}

void Execution::NameSuccessor(uint64_t interface_id, uint16_t method_id, const Payload& params) {
  if (!in_function() || interface_id != record_.interface_id || method_id != record_.method_id)
    return Reprove("ContinueAs() must name the workflow's own method, and not in a compensation");
  if (params.bytes().size() > kWorkflowValueBytesMax)
    Throw(TooLarge("the parameters of its successor", params.bytes().size()));
  successor_.emplace(params.bytes());
}

}  // namespace troupe::workflows
