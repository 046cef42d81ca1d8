#include "troupe/actors/activation/call_origins.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/activation.h"
#include "troupe/actors/calls/direct_read.h"
#include "troupe/rpc/status.h"

namespace troupe {

class CallOrigins::TurnOrigin final : public CallOrigin {
 public:
  explicit TurnOrigin(CallOrigins& calls) : calls_(&calls) {}

  void Detach() { calls_ = nullptr; }
  CallOrigins* calls() const { return calls_; }  // Null after Detach().

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    if (calls_ == nullptr) return Disconnected("the calling actor has been deactivated");
    auto& self = calls_->self_;
    auto& kept = calls_->kept_;
    CallHeader header{.actor = target, .interface_id = interface_id, .method_id = method_id};
    const absl::Time now = self.Now();
    absl::Time deadline = now + std::min(options.TimeLimit(), kDeadlineMax);
    if (!kept.open()) {
      if (kept.reads == 0) {
        return Failed(absl::StrCat("actor ", self.id.ToString(self.type.name),
                                   " made a call outside of a turn: wait for it in the method"));
      }
      // Does not pass on the metadata of the method that makes the call. Several $readOnly methods
      // may be running, and it is not known which of them makes the call.
      header.metadata = options.metadata;
      if (calls_->MayBeLocal(header)) kept.MakeLocal(header);
      return calls_->CallWithoutTurn(std::move(header), std::move(params), deadline);
    }
    if (kept.turn->tentative) return self.parts->holder()->ForbidCall(target);
    TurnFrame& frame = kept.Frame();
    deadline = std::min(deadline, frame.deadline);
    header.chain = frame.chain;
    header.metadata = frame.metadata.And(options.metadata);
    const bool local = calls_->MayBeLocal(header);
    if (local && self.shard.IsReadOnly(header)) {
      // A read leaves no record, so it needs no id, and the turn need not repeat it after a
      // failover.
      header.id = self.CallOf(kept.turn->number, 0, Id128());
      kept.MakeLocal(header);
      return self.caller.Call(std::move(header), std::move(params), deadline, nullptr);
    }
    if (self.mutations.ordinal_forgotten) frame.inbound.lo += self.shard.epoch();
    const Id128 derived = frame.TakeId(target, interface_id, method_id);
    header.id =
        self.CallOf(kept.turn->number, kept.OldestRepeatable(), options.id.value_or(derived));
    std::get<ActorCall>(header.id).repeats = options.id.has_value();
    std::get<ActorCall>(header.id).relay = frame.relay;
    calls_->callees_.Note(target, kept.turn->number, now);
    if (!local) return Send(calls_->SafeToCall(), std::move(header), std::move(params), deadline);
    self.turns.NoteBegun();
    kept.MakeLocal(header);
    return self.caller.Call(std::move(header), std::move(params), deadline, nullptr);
  }

  bool ReadDirectly(DirectRead& read) override {
    if (calls_ == nullptr) return false;
    auto& self = calls_->self_;
    auto& kept = calls_->kept_;
    // Returning false makes the caller use an ordinary Call(). Do so if the read would have to
    // fail, or could overtake an earlier call to the same actor.
    if (kept.open() ? kept.turn->tentative : kept.reads == 0) return false;
    if (!self.caller.IsIdle(*read.target) || self.worker.slice().over()) return false;
    const absl::Time now = self.worker.slice().asked();
    const absl::Time latest = kept.open() ? kept.turn->frame.deadline : absl::InfiniteFuture();
    if (latest <= now || read.limit <= absl::ZeroDuration()) return false;
    Activation* const callee = self.shard.FindForDirectRead(*read.target, now);
    if (callee == nullptr || !callee->MayReadDirectly(read)) return false;
    kept.Expose();
    callee->ReadDirectly(read, latest);
    return true;
  }

  // Sends the call when `safe` resolves.
  kj::Promise<Payload> Send(kj::Promise<void> safe, CallHeader header, Payload params,
                            absl::Time deadline, ClientSequence* sequence = nullptr) {
    return safe.then([origin = kj::addRef(*this), header = std::move(header),
                      params = std::move(params), deadline,
                      sequence]() mutable -> kj::Promise<Payload> {
      if (origin->calls_ == nullptr) return Disconnected("the calling actor was deactivated");
      return origin->calls_->self_.caller.Call(std::move(header), std::move(params), deadline,
                                               sequence);
    });
  }

 private:
  CallOrigins* calls_;
};

class CallOrigins::ResumeOrigin final : public CallOrigin {
 public:
  explicit ResumeOrigin(kj::Own<TurnOrigin> turns) : turns_(kj::mv(turns)) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    if (turns_->calls() == nullptr) return Disconnected("the calling actor has been deactivated");
    auto& self = turns_->calls()->self_;
    auto& kept = turns_->calls()->kept_;
    CallHeader header{.actor = target, .interface_id = interface_id, .method_id = method_id};
    // Attribute this call to the turn that requested Resume(). The callee then keeps its record of
    // the call until Resume() is done. So if Resume() restarts and repeats the call, the callee
    // does not run it twice.
    header.id = self.CallOf(kept.resume_since, kept.resume_since, options.id.value_or(Id128()));
    std::get<ActorCall>(header.id).repeats = true;
    header.metadata = options.metadata;
    turns_->calls()->callees_.Note(target, kept.resume_since, self.Now());
    const absl::Time deadline = self.Now() + std::min(options.TimeLimit(), kDeadlineMax);
    return turns_->Send(kept.EarlierSafe(), std::move(header), std::move(params), deadline);
  }

 private:
  kj::Own<TurnOrigin> turns_;
};

// Makes letters of calls made by Tell(). If that fails, throws the error into the turn that
// calls Tell().
class CallOrigins::ToldOrigin final : public CallOrigin {
 public:
  explicit ToldOrigin(KeptState& kept) : kept_(kept) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    kept_.RequireTurnThatGoesOn("Tell()");
    kept_.Tell(target, interface_id, method_id, params, options.metadata);
    return kj::NEVER_DONE;  // Tell() drops this promise.
  }
  kj::Promise<Payload> Refuse(kj::Exception&& why) override {
    kj::throwFatalException(kj::mv(why));
  }

 private:
  KeptState& kept_;
};

class CallOrigins::TurnScope final : public CallScope {
 public:
  TurnScope(CallOrigins& calls, kj::Own<TurnOrigin> turns, Id128 id, std::string_view called)
      : turns_(kj::mv(turns)),
        called_(called),
        self_(calls.self_.id),
        turn_(calls.kept_.turn->number),
        latest_(calls.kept_.turn->frame.deadline),
        id_(id) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    const auto* calls = turns_->calls();
    if (calls == nullptr) return Disconnected("the calling actor has been deactivated");
    if (!calls->kept_.open() || calls->kept_.turn->number != turn_) {
      return Failed(absl::StrCat("the method of ", calls->self_.Name(), " that called ", called_,
                                 " has ended: wait for it in the method"));
    }
    return turns_->Call(target, interface_id, method_id, std::move(params), options);
  }
  Host* host() override {
    return turns_->calls() == nullptr ? nullptr : &turns_->calls()->self_.host;
  }
  Id128 id() const override { return id_; }
  const ActorId& self() const override { return self_; }
  absl::Time latest() const override { return latest_; }

 private:
  kj::Own<TurnOrigin> turns_;
  const std::string called_;
  const ActorId self_;
  const uint64_t turn_;
  const absl::Time latest_;
  const Id128 id_;
};

CallOrigins::CallOrigins(ActorSelf& self, KeptState& kept)
    : self_(self),
      kept_(kept),
      callees_(self, kept),
      of_turns_(kj::refcounted<TurnOrigin>(*this)),
      of_resume_(kj::refcounted<ResumeOrigin>(kj::addRef(*of_turns_))),
      told_(kj::refcounted<ToldOrigin>(kept)) {}

CallOrigins::~CallOrigins() noexcept(false) { Detach(); }
void CallOrigins::Detach() { of_turns_->Detach(); }
kj::Own<CallOrigin> CallOrigins::OfTurns() { return kj::addRef(*of_turns_); }

kj::Promise<void> CallOrigins::SafeToCall() {
  self_.turns.NoteBegun();
  return kept_.EarlierSafe();
}

// Returns true if the call may be *local*: delivered within the shard, without waiting for
// replication (P6.24). A local call can run at once, on the caller's stack. So if A has called B,
// B's call back to A is never local. Otherwise a $reentrant method of A could start while A is
// still in the middle of the statement that calls B.
bool CallOrigins::MayBeLocal(const CallHeader& header) const {
  if (header.interface_id == kActivationInterface || !self_.shard.Has(header.actor)) return false;
  return std::ranges::none_of(header.chain,
                              [&](const ChainLink& link) { return link.actor == header.actor; });
}

kj::Own<CallScope> CallOrigins::BeginScope(std::string_view called) {
  kept_.RequireTurn(called);
  kept_.RequireFinal(called);
  const Id128 id = kept_.Frame().TakeId(self_.id, kActivationInterface, 0);
  return kj::refcounted<TurnScope>(*this, kj::addRef(*of_turns_), id, called);
}

kj::Promise<Payload> CallOrigins::CallWithoutTurn(CallHeader header, Payload params,
                                                  absl::Time deadline) {
  if (!sequence_) sequence_ = std::make_unique<ClientSequence>(self_.host.RandomId());
  header.by_actor = true;
  if (kept_.has_local_calls && header.local_epoch == 0) {
    // The parameters may depend on unreplicated changes of other actors of this shard. So send the
    // call only after all in-sync copies have these changes (P6.24).
    return of_turns_->Send(kept_.EarlierSafe(), std::move(header), std::move(params), deadline,
                           sequence_.get());
  }
  return self_.caller.Call(std::move(header), std::move(params), deadline, sequence_.get());
}

}  // namespace troupe
