// Execution: makes the steps of the workflow, or finds them in its history.
#include "absl/strings/str_cat.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/workflows/run/checksums.h"
#include "troupe/workflows/run/execution.h"

namespace troupe::workflows {
namespace {

// Ends a function that is thrown away. It is no error, so that the function does not catch it.
struct Unwinding {};

Step NamedStep(Step::Kind kind, const char* word, std::string_view name, std::string_view tag) {
  return {{.kind = kind, .checksum = Checksum(Checksum(0, name), tag)},
          absl::StrCat(word, " \"", std::string(name), "\"")};
}

}  // namespace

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
    kj::throwFatalException(kj::mv(error));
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

}  // namespace troupe::workflows
