#include "troupe/workflows/run/execution.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/runtime/backoff.h"
#include "troupe/workflows/run/checksums.h"

namespace troupe::workflows {
namespace {

// The replicas do not know of attempts. So a workflow with one is due this often, in case it was
// lost. Further attempts share that time until half of it has passed, because each new time changes
// the actor's tree and the shard's index.
constexpr absl::Duration kAttemptLease = absl::Seconds(2);

// Ends a function that is thrown away. It is no error, so that the function does not catch it.
struct Unwinding {};

Step NamedStep(Step::Kind kind, const char* word, std::string_view name, std::string_view tag) {
  return {{.kind = kind, .checksum = Checksum(Checksum(0, name), tag)},
          absl::StrCat(word, " \"", std::string(name), "\"")};
}

}  // namespace

kj::Exception Cancelled() { return Failed("the workflow was cancelled", kWorkflowCancelled); }

Execution::Execution(ActorParts& actor, Histories& histories, Owner& owner, std::string id,
                     uint32_t alone)
    : actor_(actor), owner_(owner), histories_(histories), id_(std::move(id)), alone_(alone) {}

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
  actor_.kept.turn->metadata = metadata_;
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
    actor_.kept.turn->metadata = metadata_ = DecodeEntries(input.name);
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
  constexpr uint64_t kWorkflowAnnotation = 0xdb47f2a0c8196e53ull;  // As in troupe.capnp.
  if (owner == nullptr || method == nullptr || !method->HasAnnotation(kWorkflowAnnotation))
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
  outcome_ = outcome.ok()                                         ? Status::COMPLETED
             : ErrorCodeOf(outcome.error()) == kWorkflowCancelled ? Status::CANCELLED
                                                                  : Status::FAILED;
  cancelled_ = false;
  if (!outcome.ok()) error_ = Words(outcome.error());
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
    error_ += "; a compensation failed, too: " + Words(undone.error());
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
  const int64_t now = Now(), lease = absl::ToInt64Nanoseconds(kAttemptLease);
  if (lease_end_ < now + lease / 2 || lease_end_ > now + lease) lease_end_ = now + lease;
  for (const auto& [number, open] : open_) {
    const bool attempted_now = open.attempt && open.step.due <= now;
    record_.due = std::min(record_.due, attempted_now ? lease_end_ : open.step.due);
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

// ---- Makes the steps of the workflow, or finds them in its history.

class Execution::CallsOrigin final : public CallOrigin {
 public:
  enum class When : uint8_t { kNow, kOnFailure };
  CallsOrigin(Execution& of, When when)
      : execution_(of.self_), of_turns_(of.actor_.origins.OfTurns()), when_(when) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    Execution* const execution = *execution_;
    // A step may have put the ref into the actor's state.
    if (execution == nullptr || (execution->object_ == nullptr && when_ == When::kNow))
      return of_turns_->Call(target, interface_id, method_id, std::move(params), options);
    auto call = [=] {
      return execution->Call(target, interface_id, method_id, params, options.metadata);
    };
    if (when_ == When::kNow) return call();
    execution->AddCompensation([call] { return call().ignoreResult(); });
    return kj::NEVER_DONE;
  }
  kj::Promise<Payload> Refuse(kj::Exception&& why) override { Throw(why); }

 private:
  const std::shared_ptr<Execution*> execution_;
  kj::Own<CallOrigin> of_turns_;
  const When when_;
};

kj::Own<CallOrigin> Execution::Origin() {
  return kj::refcounted<CallsOrigin>(*this, CallsOrigin::When::kNow);
}
kj::Own<CallOrigin> Execution::CompensatingOrigin() {
  return kj::refcounted<CallsOrigin>(*this, CallsOrigin::When::kOnFailure);
}

void Execution::RequireOwnCode() {
  if (object_ == nullptr) Abort(Failed("it uses its Workflow within a step, which a replay skips"));
}

void Execution::AddCompensation(kj::Function<kj::Promise<void>()> undo) {
  RequireOwnCode();
  compensations_.push_back(kj::mv(undo));
}

// Returns the step as the history has it, or adds it. Returns nothing if the function must stop.
std::optional<Execution::Taken> Execution::Take(Step step) {
  RequireOwnCode();
  if (stopped_) return std::nullopt;
  step.heard = heard_;
  step.name.resize(std::min(step.name.size(), kWorkflowNameBytesMax));
  std::optional<Step> known = NextKnownStep();
  if (replays()) {
    if (known && step.Repeats(*known)) return Taken{steps_++, *std::move(known), false};
    Diverge(step.name);
    return std::nullopt;
  }
  if (steps_ >= kWorkflowStepsMax || record_.bytes + new_bytes_ > kWorkflowBytesMax) {
    Abort(Failed(absl::StrCat("its history is full, at ", kWorkflowStepsMax, " steps or ",
                              kWorkflowBytesMax >> 20,
                              " MiB: let it start another workflow earlier")));
    return std::nullopt;
  }
  if (std::exchange(has_changes_, true) && steps_ == alone_) {
    Stop();
    return std::nullopt;
  }
  step.began = Now();
  return Taken{steps_++, new_steps_.emplace_back(std::move(step)), true};
}

// Skips patches: a program drops its Patched() when no workflow needs the old steps any more.
std::optional<Step> Execution::NextKnownStep() {
  for (; steps_ < record_.steps; ++steps_) {
    Step next = histories_.ReadStep(id_, steps_);
    if (next.kind != Step::Kind::kPatch || next.heard > heard_) return next;
  }
  return std::nullopt;
}

bool Execution::Patched(std::string_view change) {
  Step patch = NamedStep(Step::Kind::kPatch, "patch", change, "");
  patch.heard = heard_;
  if (!replays()) return Take(std::move(patch)).has_value();
  for (uint32_t number = steps_; number < record_.steps; ++number) {
    const Step known = histories_.ReadStep(id_, number);
    if (known.kind != Step::Kind::kPatch) break;
    if (patch.Repeats(known)) return true;
  }
  return false;
}

std::string Execution::Record(std::string_view name, std::string_view tag,
                              kj::FunctionParam<std::string(ActorBase&)> work) {
  const bool alone = !has_changes_;
  auto taken = Take(NamedStep(Step::Kind::kRecorded, "step", name, tag));
  if (!taken) throw Unwinding();
  if (taken->step.failures > 0) Throw(WithClass(DecodeError(taken->step.value)));
  if (!taken->is_new) return std::move(taken->step.value);
  Step& step = new_steps_.back();
  const auto failure = RunStep(step, work);
  KJ_IF_MAYBE (error, failure) {
    step.failures = 1;
    step.value = EncodeError(*error);
    if (!stopped_ && !IsPassing(failure)) thrown_ = {taken->number, step, alone};
    Abort(*error);
  }
  if (stopped_) throw Unwinding();
  new_bytes_ += step.value.size();
  return step.value;
}

kj::Maybe<kj::Exception> Execution::RunStep(Step& step,
                                            kj::FunctionParam<std::string(ActorBase&)>& work) {
  ActorBase* const object = std::exchange(object_, nullptr);
  KJ_DEFER(object_ = object);
  return kj::runCatchingExceptions([&] {
    step.value = work(*object);
    if (step.value.size() > kWorkflowValueBytesMax)
      Throw(TooLarge("the result of " + step.name, step.value.size()));
  });
}

// A stored error knows only the id of its struct.
kj::Exception Execution::WithClass(kj::Exception error) const {
  const auto value = internal::FindValue(error);
  if (!value) return error;
  for (const auto& [id, type] : actor_.self.worker.registry().types()) {
    for (const MethodError& declared : type.errors) {
      if (declared.known->id == value->id) AttachValue(error, *value, declared.known);
    }
  }
  return error;
}

// The continuation runs only when the function awaits the step. Until then, the cancellation
// fails all further steps, too.
kj::Promise<std::string> Execution::NotingCancellation(kj::Promise<std::string> outcome) {
  return outcome.catch_([this](kj::Exception&& error) -> std::string {
    cancelled_ &= ErrorCodeOf(error) != kWorkflowCancelled;
    Throw(kj::mv(error));
  });
}

kj::Promise<std::string> Execution::Await(Step step,
                                          kj::FunctionParam<void(const Taken&, Open&)> begin) {
  if (cancelled_) return NotingCancellation(Cancelled());
  const auto taken = Take(std::move(step));
  if (!taken) return kj::NEVER_DONE;
  auto outcome = kj::newPromiseAndFulfiller<std::string>();
  Open& open =
      open_.emplace(taken->number, Open{taken->step, kj::mv(outcome.fulfiller)}).first->second;
  // The function must not see such an error, because a replay would not.
  KJ_IF_MAYBE (error, kj::runCatchingExceptions([&] { begin(*taken, open); })) Abort(*error);
  return NotingCancellation(kj::mv(outcome.promise));
}

kj::Promise<std::string> Execution::Wait(std::optional<std::string_view> signal, std::string tag,
                                         absl::Duration limit) {
  Step step = signal ? NamedStep(Step::Kind::kWait, "signal", *signal, "")
                     : Step{{Step::Kind::kWait}, "sleep"};
  step.due = Now(limit);
  return Await(std::move(step), [&](const Taken&, Open& open) {
    open.signal = signal;
    open.tag = std::move(tag);
    if (signal) MatchSignals();
  });
}

kj::Promise<std::string> Execution::Perform(std::string name, std::string_view what,
                                            RetryPolicy policy, Attempt attempt) {
  Step step{{.kind = Step::Kind::kEffect, .checksum = Checksum(0, what), .due = 0},
            std::move(name)};
  return Await(std::move(step), [&](const Taken&, Open& open) {
    open.policy = policy;
    open.attempt = std::move(attempt);
  });
}

kj::Promise<Payload> Execution::Call(const ActorId& target, uint64_t interface_id,
                                     uint16_t method_id, const Payload& params,
                                     const CallMetadata& metadata) {
  // A client may have chosen the target. If Tell() refused it, the workflow would be stuck for
  // ever.
  if (target.type == 0 || IsObserverKey(target.key) || IsChildKey(target.key) ||
      target.key.size() > kKeyBytesMax)
    return Failed("a workflow can call only actors: tell an observer within a step");
  const ActorType* type = actor_.self.worker.registry().Find(target.type);
  const MethodInfo* method = type == nullptr ? nullptr : type->FindMethod(interface_id, method_id);
  IncomingMessage arguments(params, Origin());
  Step step{{.kind = Step::Kind::kCall,
             .checksum = ChecksumOfCall(target, interface_id, method_id, arguments.Struct())},
            absl::StrCat(method != nullptr ? method->name : "a call", " on ",
                         actor_.self.worker.NameOf(target))};
  auto tell = [&](const Taken& taken, Open&) {
    if (!taken.is_new) return;
    const CallNote note{
        .run = record_.run, .step = taken.number, .id_bytes = static_cast<uint32_t>(id_.size())};
    actor_.kept.Tell(target, interface_id, method_id, params, metadata,
                     std::string(BytesOfNote(note)) + id_);
  };
  return Await(std::move(step), tell).then([](std::string&& results) {
    return Payload::Own(CopyWords(std::string_view(results)));
  });
}

// ---- Attempts the effects outside the cluster, beside the actor's turns (README.md, W4).

bool Execution::attempts() const {
  return std::ranges::any_of(open_, [](auto& open) { return open.second.attempting != nullptr; });
}

bool Execution::expects_soon() const {
  const auto is_call = [](auto& open) { return open.second.step.kind == Step::Kind::kCall; };
  return std::ranges::any_of(open_, is_call) || attempts();
}

void Execution::StartAttempts() {
  for (auto& [number, open] : open_) {
    if (open.attempt && open.attempting == nullptr && open.step.due <= Now())
      open.attempting = MakeAttempt(number, open).AsPromise();
  }
}

Task<void> Execution::MakeAttempt(uint32_t number, Open& open) {
  auto step_is_safe = actor_.kept.EarlierSafe();
  co_await step_is_safe;
  auto attempt = kj::evalNow([&] {
    return open.attempt(actor_.self.host, absl::StrCat(record_.run.ToString(), "-", number, "-",
                                                       absl::Hex(open.step.checksum)));
  });
  auto outcome = co_await Settled(attempt);
  open.attempted.emplace(kj::mv(outcome));
  owner_.OnAttemptEnd(id_);
}

void Execution::StoreAttempts() {
  for (auto& [number, open] : open_) {
    if (!open.attempted) continue;
    Outcome<std::string> outcome = *std::exchange(open.attempted, std::nullopt);
    workflows::Record record = histories_.Find(id_).value();
    Step& step = open.step;
    const RetryPolicy& policy = open.policy;
    const bool again = !outcome.ok() && outcome.error().getType() != kj::Exception::Type::FAILED &&
                       step.failures + 1 < policy.attempts_max &&
                       Now(-policy.give_up_after) < step.began;
    if (!again) {
      const Input input = outcome.ok() ? Input::Value(number, std::move(outcome.value()))
                                       : Input::Error(number, outcome.error());
      histories_.Add(id_, record, input, actor_.WallNow());
      continue;
    }
    const Backoff backoff{std::max(policy.pause_min, absl::Milliseconds(1)), policy.pause_max};
    step.due = Now(backoff.Doubled(step.failures++) * (0.5 + actor_.self.host.random().Unit() / 2));
    step.value = EncodeError(outcome.error());
    open.attempting = nullptr;
    if (step.failures >= 5)
      owner_.Warn("an effect of a workflow keeps failing", id_, Describe(step));
    histories_.Write(id_, number, step);
    record.due = Now();  // A turn finds out what it waits for now.
    histories_.Write(id_, record);
  }
}

}  // namespace troupe::workflows
