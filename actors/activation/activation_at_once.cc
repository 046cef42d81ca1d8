// Activation: runs a call without the mailbox if the actor is free (docs/channels.md C12).
#include "troupe/actors/activation/activation.h"
#include "troupe/actors/activation/method_metadata.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/credentials.h"

namespace troupe {

// Returns true if nothing but other reads is ahead of a new call.
bool Activation::IsFree() const {
  return pace_ == Pace::kFree && turn_ == nullptr && mailbox_.empty() && !tentative() &&
         object_.ready && !self_.stopped && !leaving() && self_.supervisor == nullptr &&
         cut_ == nullptr && object_.restarts_due == 0 && !parts_wait() && !unfit() &&
         !self_.worker.quarantine().Concerns(self_.id) && self_.worker.suspects().empty();
}

bool Activation::MayRunAtOnce(absl::Time now, bool read_only) {
  if (!IsFree() || TooDeep() || kept_.reads >= (read_only ? kReadersMax : 1)) return false;
  WorkerMemory& memory = self_.worker.memory();
  if (!read_only && (memory.level() > MemoryLevel::kEnough || memory.WaitToCopy(now, 0)))
    return false;
  return !self_.worker.slice().over(now);
}

// A call that neither waits for its turn nor in it needs no mailbox, and no look at its deadline.
void Activation::RunAtOnce(absl::Time now, absl::FunctionRef<void()> start) {
  retirement_.active_at = now;
  self_.worker.slice().OnTurn();
  self_.worker.OnTurn(self_.shard.shard_id(), self_.id);
  {
    pace_ = Pace::kBusy;
    KJ_DEFER(pace_ = Pace::kFree);
    start();
  }
  if (!IsFree() || kept_.reads > 0 || parts_ != nullptr) NoteArrival();
}

// Excludes each case in which Deliver() or StartMutating() would refuse the call or treat it apart.
bool Activation::MayRunDirectly(absl::Time now, const MethodInfo& method,
                                const CallMetadata& metadata) {
  if (!self_.type.interceptors->empty()) return false;
  if (!metadata.empty() && IsRelayed(metadata)) return false;
  const bool may_fail_to_save =
      !method.read_only &&
      (self_.worker.memory().MayRefuse(MemoryLevel::kFull) || !self_.shard.WhyNoRoom().empty());
  return !may_fail_to_save && MayRunAtOnce(now, method.read_only);
}

void Activation::RunDirectly(DirectCall& call) {
  kept_.has_local_calls |= call.local;
  RunAtOnce(call.began, [&] { call.method.read_only ? reads_.Start(call) : StartMutating(call); });
}

void Activation::StartMutating(DirectCall& call) {
  BeginTurn(TurnKind::kCall, self_.code.For(call.occasion), call.deadline);
  turn_->unattended = call.unattended;
  turn_->direct = &call;
  turn_->frame.metadata = std::move(call.metadata);
  turn_->context = kj::refcounted<MethodContext>(call.params, origins_.OfTurns());
  auto running = object_.Dispatch(call, *turn_->context);

  CallOutcome outcome;
  if (call.ordinary.get() != nullptr ||
      !turn_->context->Succeeded(
          running, [&] { return self_.Describe(call); }, outcome)) {
    kept_.Frame();
    turn_->call = kj::mv(std::exchange(turn_->direct, nullptr)->ordinary);
    return AwaitMethod(kj::mv(running));
  }
  kj::Maybe<kj::Exception> failure;
  const TurnEnd end = CloseTurn(failure);
  if (failure != nullptr || call.ordinary.get() != nullptr)
    return Answer(kj::mv(self_.OrdinaryOf(call)), std::move(outcome), failure, end);
  self_.End(call, std::move(outcome));
}

CallMetadata Activation::MetadataOfCall() {
  if (!kept_.open()) return reads_.Metadata();
  return MetadataForMethod(turn_->frame.metadata, turn_->call.get());
}

// Returns null if no call has started the turn.
const InboundCall* Activation::CallOfTurn() {
  DirectCall* const direct = turn_->direct;
  return (direct != nullptr ? self_.OrdinaryOf(*direct) : turn_->call).get();
}

}  // namespace troupe
