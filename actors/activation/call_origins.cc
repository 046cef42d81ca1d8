#include "troupe/actors/activation/call_origins.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/activation.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/direct_read.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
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
    const bool local_read = self.shard.IsReadOnly(header) && calls_->MayBeLocal(header);
    // A local read leaves no trace, so the turn need not run again after a failover.
    Id128 step;
    if (local_read) {
      kept.MakeLocal(header);
    } else {
      step = options.id.value_or(frame.TakeId(target, interface_id, method_id));
      if (self.mutations.ordinal_forgotten) step.lo += self.shard.epoch();
      self.turns.NoteBegun();
    }
    header.id = ActorCall{.caller = self.id,
                          .id = step,
                          .repeats = options.id.has_value() || kept.turn->insists,
                          .relay = frame.relay};
    const TurnKind kind = kept.turn->kind;
    const bool may_run_again =
        kind == TurnKind::kCall || kind == TurnKind::kPart || kept.turn->nested > 0;
    return calls_->Send({std::move(header), std::move(params), deadline,
                         may_run_again ? std::optional(frame.inbound) : std::nullopt, step},
                        options);
  }

  bool ReadDirectly(DirectRead& read) override {
    if (calls_ == nullptr) return false;
    auto& self = calls_->self_;
    auto& kept = calls_->kept_;
    // Returning false makes the caller use an ordinary Call(). Do so if the read would have to
    // fail, or could overtake an earlier call to the same actor.
    if (kept.open() ? kept.turn->tentative : kept.reads == 0) return false;
    if (self.shard.journals().Waits(self.id, *read.target) || calls_->reads_.contains(*read.target))
      return false;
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
                            absl::Time deadline) {
    return safe.then([origin = kj::addRef(*this), header = std::move(header),
                      params = std::move(params), deadline]() mutable -> kj::Promise<Payload> {
      if (origin->calls_ == nullptr) return Disconnected("the calling actor was deactivated");
      return origin->calls_->self_.caller.Call(std::move(header), std::move(params), deadline);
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
    const Id128 step = options.id.value_or(Id128());
    CallHeader header{.actor = target,
                      .interface_id = interface_id,
                      .method_id = method_id,
                      .id = ActorCall{.caller = self.id, .id = step, .repeats = true},
                      .metadata = options.metadata};
    const absl::Time deadline = self.Now() + std::min(options.TimeLimit(), kDeadlineMax);
    return turns_->calls()->CallOfResume(
        {std::move(header), std::move(params), deadline, kRunOfResume, step});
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
        run_(calls.kept_.Frame().inbound),
        id_(id) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    const auto* calls = turns_->calls();
    if (calls == nullptr) return Disconnected("the calling actor has been deactivated");
    if (!calls->kept_.open() || calls->kept_.turn->number != turn_) {
      return Failed(absl::StrCat("the method of ", calls->self_.Name(), " that called ", called_,
                                 " has ended: wait for it in the method"));
    }
    if (options.id) steps_.push_back(*options.id);
    return turns_->Call(target, interface_id, method_id, std::move(params), options);
  }
  void NoteUndone() override {
    if (turns_->calls() == nullptr) return;
    for (const Id128& step : steps_)
      turns_->calls()->self_.shard.journals().NoteUndone(self_, run_, step);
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
  const Id128 run_;
  const Id128 id_;
  std::vector<Id128> steps_;
};

CallOrigins::CallOrigins(ActorSelf& self, KeptState& kept)
    : self_(self),
      kept_(kept),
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

// A Resume() that tries again and again would keep the shard from getting quiet for a backup.
kj::Promise<Payload> CallOrigins::CallOfResume(Ask ask) {
  if (!self_.shard.paused()) return Send(std::move(ask), {});
  return self_.shard.PauseEnded().then(
      [origin = kj::addRef(*of_turns_), ask = std::move(ask)]() mutable -> kj::Promise<Payload> {
        if (origin->calls() == nullptr) return Disconnected("the calling actor was deactivated");
        return origin->calls()->Send(std::move(ask), {});
      });
}

// Reads take the faster way of the Router, unless a letter to the same actor is ahead of them.
kj::Promise<Payload> CallOrigins::Send(Ask&& ask, const CallOptions& options) {
  const CallHeader& header = ask.header;
  if (IsObserverKey(header.actor.key) || IsPoolKey(header.actor.key) || !IsOrdered(header))
    return Route(std::move(ask));
  if (auto why = WhyNotCallable(header, ask.params, &self_.worker.map())) return *std::move(why);
  const auto ahead = reads_.find(header.actor);
  if (self_.shard.IsReadOnly(header)) {
    ask.run.reset();
    if ((ahead == reads_.end() || ahead->second.behind.empty()) &&
        !self_.shard.journals().Waits(self_.id, header.actor)) {
      ++reads_[header.actor].open;
      auto end = kj::defer([origin = kj::addRef(*of_turns_), callee = header.actor] {
        if (origin->calls() != nullptr) origin->calls()->EndRead(callee);
      });
      return Route(std::move(ask)).attach(kj::mv(end)).eagerlyEvaluate(nullptr);
    }
  }
  if (ask.run) {
    ask.checksum = options.checksum
                       ? *options.checksum
                       : ArgumentHash(header.interface_id, header.method_id, ask.params);
  }
  // A callee that waits for this call runs no read before it.
  if (ahead == reads_.end() ||
      std::ranges::count(header.chain, header.actor, &ChainLink::actor) > 0)
    return Post(std::move(ask));
  auto later = kj::newPromiseAndFulfiller<kj::Promise<Payload>>();
  ahead->second.behind.emplace_back(std::move(ask), kj::mv(later.fulfiller));
  return kj::mv(later.promise);
}

kj::Promise<Payload> CallOrigins::Route(Ask&& ask) {
  if (ask.header.local_epoch != 0)
    return self_.caller.Call(std::move(ask.header), std::move(ask.params), ask.deadline);
  return of_turns_->Send(kept_.EarlierSafe(), std::move(ask.header), std::move(ask.params),
                         ask.deadline);
}

kj::Promise<Payload> CallOrigins::Post(Ask&& ask) {
  self_.worker.memory().OnTaken(sizeof ask + ask.params.size_bytes());
  kept_.has_local_calls = kept_.has_local_calls || self_.shard.Has(ask.header.actor);
  kept_.PutEarlierIntoNextBatch();
  return self_.shard.journals().Call(std::move(ask));
}

void CallOrigins::EndRead(const ActorId& callee) {
  const auto reads = reads_.find(callee);
  if (--reads->second.open > 0) return;
  auto ended = reads_.extract(reads);
  for (auto& [ask, caller] : ended.mapped().behind) {
    const bool runs = kept_.open() && (kept_.turn->nested > 0 || ask.run == kept_.Frame().inbound);
    if (ask.run && ask.run != kRunOfResume && !runs) {
      caller->reject(Disconnected("the calling method has ended"));
    } else if (caller->isWaiting()) {
      caller->fulfill(Post(std::move(ask)));
    }
  }
}

kj::Own<CallScope> CallOrigins::BeginScope(std::string_view called) {
  kept_.RequireTurn(called);
  kept_.RequireFinal(called);
  const Id128 id = kept_.Frame().TakeId(self_.id, kActivationInterface, 0);
  return kj::refcounted<TurnScope>(*this, kj::addRef(*of_turns_), id, called);
}

kj::Promise<Payload> CallOrigins::CallWithoutTurn(CallHeader header, Payload params,
                                                  absl::Time deadline) {
  header.by_actor = true;
  if (kept_.has_local_calls && header.local_epoch == 0) {
    // The parameters may depend on unreplicated changes of other actors of this shard. So send the
    // call only after all in-sync copies have these changes (P6.24).
    return of_turns_->Send(kept_.EarlierSafe(), std::move(header), std::move(params), deadline);
  }
  return self_.caller.Call(std::move(header), std::move(params), deadline);
}

}  // namespace troupe
