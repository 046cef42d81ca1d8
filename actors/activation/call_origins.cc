#include "troupe/actors/activation/call_origins.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"

namespace troupe {

kj::Exception CallOrigins::Deactivated() {
  return Disconnected("the calling actor has been deactivated");
}

class CallOrigins::TurnOrigin final : public CallOrigin {
 public:
  explicit TurnOrigin(CallOrigins& calls) : calls_(&calls) {}

  void Detach() { calls_ = nullptr; }
  CallOrigins* calls() const { return calls_; }  // Null after Detach().

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    return Call(target, interface_id, method_id, std::move(params), options, ScopeState::kNone);
  }
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options, ScopeState scope) {
    if (calls_ == nullptr) return Deactivated();
    auto& self = calls_->self_;
    auto& kept = calls_->kept_;
    CallHeader header{.actor = target, .interface_id = interface_id, .method_id = method_id};
    const InboundCall* const within = kept.open() ? nullptr : self.turns.CallOfRead();
    const absl::Time deadline = calls_->DeadlineOf(options, self.Now(), within);
    if (!kept.open()) {
      if (kept.reads == 0) {
        return Failed(absl::StrCat("actor ", self.id.ToString(self.type.name),
                                   " made a call outside of a turn: wait for it in the method"));
      }
      if (within != nullptr) {
        header.chain = within->header().chain;
        header.metadata = within->header().metadata;
      }
      header.metadata = header.metadata.And(options.metadata);
      calls_->TryLocal(header);
      return calls_->CallWithoutTurn(std::move(header), std::move(params), deadline);
    }
    if (kept.turn->tentative) return self.parts->holder()->ForbidCall(target);
    header.chain = kept.Frame().chain;
    const bool read = self.shard.IsReadOnly(header);
    const bool keeps_queries = !options.id && calls_->KeepsQueries();
    const bool query = (read || IsPoolKey(target.key)) && keeps_queries;
    if (read) calls_->TryLocal(header);
    const bool traceless = header.local_epoch != 0 && !query;
    const Id128 step = traceless ? Id128{self.shard.next_turn++, 0}
                                 : calls_->TakeStep(target, interface_id, method_id, options);
    Ask ask = calls_->AskOf(std::move(header), std::move(params), deadline, step, options);
    ask.scope = scope;
    ask.may_be_query = keeps_queries && interface_id != kActivationInterface;
    auto send = [&] { return calls_->Send(std::move(ask), options); };
    if (!query) return send();
    return calls_->Query(
        {*ask.run, step, target, LazyChecksum(interface_id, method_id, ask.params)}, send);
  }

  StartedCall Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                    Payload params, const CallOptions& options) override {
    Activation* const callee =
        calls_ == nullptr ? nullptr : calls_->self_.shard.FindForDirectCall(target);
    StartedCall call;
    if (callee == nullptr ||
        !calls_->CallDirectly({*callee, interface_id, method_id, params, options}, call))
      call.later = Call(target, interface_id, method_id, std::move(params), options);
    return call;
  }

  // Sends the call when all that it may depend on is safe.
  Task<Payload> Send(CallHeader header, Payload params, absl::Time deadline) {
    const auto alive = kj::addRef(*this);
    kj::Promise<Payload> answer = nullptr;
    {
      ++held_;
      KJ_DEFER(--held_);
      auto safe = co_await Settled(calls_->kept_.EarlierSafe());
      if (!safe.ok()) {
        answer = kj::mv(safe.exception());
      } else if (calls_ == nullptr) {
        answer = Deactivated();
      } else {
        answer = calls_->self_.caller.Call(std::move(header), std::move(params), deadline);
      }
    }
    auto outcome = co_await Settled(answer);
    if (!outcome.ok()) co_await Fail(kj::mv(outcome.exception()));
    co_return std::move(outcome.value());
  }

  // Sends a read. Letters to the same actor wait until it has ended or was cancelled.
  Task<Payload> Read(Ask&& ask) {
    ++calls_->reads_[ask.header.actor].open;
    std::optional end = kj::defer([origin = kj::addRef(*this), callee = ask.header.actor] {
      if (origin->calls_ != nullptr) origin->calls_->EndRead(callee);
    });
    auto outcome = co_await Settled(calls_->Route(std::move(ask)));
    end.reset();
    if (!outcome.ok()) co_await Fail(kj::mv(outcome.exception()));
    co_return std::move(outcome.value());
  }

  bool holds_calls() const { return held_ > 0; }

 private:
  CallOrigins* calls_;
  size_t held_ = 0;
};

// Makes letters of calls made by Tell(). If that fails, throws the error into the turn that
// calls Tell().
class CallOrigins::ToldOrigin final : public CallOrigin {
 public:
  explicit ToldOrigin(KeptState& kept) : kept_(kept) { copies_params_ = true; }

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    kept_.Tell(target, interface_id, method_id, params, options.metadata);
    return kj::NEVER_DONE;  // Tell() drops this promise.
  }
  StartedCall Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                    Payload params, const CallOptions& options) override {
    kept_.Tell(target, interface_id, method_id, params, options.metadata);
    return {EmptyResults()};
  }
  kj::Promise<Payload> Refuse(kj::Exception&& why) override {
    kj::throwFatalException(kj::mv(why));
  }

 private:
  KeptState& kept_;
};

class CallOrigins::TurnScope final : public CallScope {
 public:
  TurnScope(CallOrigins& calls, kj::Own<TurnOrigin> turns, Id128 name, std::string_view called)
      : turns_(kj::mv(turns)),
        called_(called),
        self_(calls.self_.id),
        turn_(calls.kept_.turn->number),
        latest_(calls.kept_.turn->frame.deadline),
        run_(calls.kept_.Frame().inbound),
        id_(name),
        steps_{name} {
    if (calls.self_.stopped || !calls.MayRunAgain()) return;
    id_.lo = journals().Choose(self_, run_, name, calls.self_.host.RandomId().lo);
  }

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    const auto* calls = turns_->calls();
    if (calls == nullptr) return Deactivated();
    if (!IsInItsTurn()) {
      return Failed(absl::StrCat("the method of ", calls->self_.Name(), " that called ", called_,
                                 " has ended: wait for it in the method"));
    }
    if (options.id) steps_.push_back(*options.id);
    return turns_->Call(target, interface_id, method_id, std::move(params), options,
                        options.checksum ? ScopeState::kReplays : ScopeState::kNone);
  }
  void NoteUndone(const kj::Exception& why) override {
    if (turns_->calls() == nullptr) return;
    for (const Id128& step : steps_) journals().NoteUndone(self_, run_, step, why);
  }
  std::optional<uint64_t> RecallOrNote(Id128 name, uint64_t choice) override {
    if (!IsInItsTurn() || !turns_->calls()->kept_.Runs(run_)) return std::nullopt;
    steps_.push_back(name);
    return journals().RecallOrNote(self_, run_, name, choice);
  }
  Host* host() override {
    return turns_->calls() == nullptr ? nullptr : &turns_->calls()->self_.host;
  }
  Id128 id() const override { return id_; }
  const ActorId& self() const override { return self_; }
  absl::Time latest() const override { return latest_; }

 private:
  bool IsInItsTurn() const {
    const auto* calls = turns_->calls();
    return calls != nullptr && calls->kept_.open() && calls->kept_.turn->number == turn_;
  }
  Journals& journals() { return turns_->calls()->self_.shard.journals(); }

  kj::Own<TurnOrigin> turns_;
  const std::string called_;
  const ActorId self_;
  const uint64_t turn_;
  const absl::Time latest_;
  const Id128 run_;
  Id128 id_;
  std::vector<Id128> steps_;  // The first has chosen id_.
};

CallOrigins::CallOrigins(ActorSelf& self, KeptState& kept)
    : self_(self),
      kept_(kept),
      of_turns_(kj::refcounted<TurnOrigin>(*this)),
      told_(kj::refcounted<ToldOrigin>(kept)) {}

CallOrigins::~CallOrigins() noexcept(false) { Detach(); }
void CallOrigins::Detach() { of_turns_->Detach(); }
kj::Own<CallOrigin> CallOrigins::OfTurns() { return kj::addRef(*of_turns_); }
bool CallOrigins::IsDetached(CallOrigin& of_turns) {
  return static_cast<TurnOrigin&>(of_turns).calls() == nullptr;
}

kj::Promise<void> CallOrigins::SafeToCall() {
  NoteBegun();
  if (MayRunAgain()) kept_.MarkDirty();  // Its batch has all that the run has heard.
  return kept_.EarlierSafe();
}

absl::Time CallOrigins::DeadlineOf(const CallOptions& options, absl::Time now,
                                   const InboundCall* read) const {
  const absl::Time own = now + std::min(options.TimeLimit(), kDeadlineMax);
  return std::min(own, kept_.open() ? kept_.turn->frame.deadline : read ? read->deadline() : own);
}

// Makes the call *local* if it may be: delivered within the shard, without waiting for
// replication (P6.24).
void CallOrigins::TryLocal(CallHeader& header) {
  if (header.interface_id == kActivationInterface || !self_.shard.Has(header.actor)) return;
  header.local_epoch = self_.shard.epoch();
  header.local_shard = self_.shard.shard_id();
  kept_.has_local_calls = true;
}

Id128 CallOrigins::TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                            const CallOptions& options) {
  NoteBegun();
  // A call with its own id is counted, too: the counts tell whether the run has steps.
  Id128 step = options.id.value_or(kept_.Frame().TakeStep(callee, interface_id, method_id));
  if (self_.mutations.ordinal_forgotten) step.lo += self_.shard.epoch();
  return step;
}

bool CallOrigins::MayRunAgain() const {
  const TurnKind kind = kept_.turn->kind;
  return kind == TurnKind::kCall || kind == TurnKind::kPart;
}

Ask CallOrigins::AskOf(CallHeader&& header, Payload params, absl::Time deadline, Id128 step,
                       const CallOptions& options) {
  const TurnFrame& frame = kept_.Frame();
  header.metadata = frame.metadata.And(options.metadata);
  header.id = ActorCall{.caller = self_.id,
                        .id = step,
                        .repeats = options.id.has_value() || kept_.turn->insists,
                        .relay = frame.relay};
  return {std::move(header), std::move(params), deadline, RunOfTurn(), step};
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
        !self_.shard.journals().Waits(self_.id, header.actor))
      return of_turns_->Read(std::move(ask));
  }
  if (ask.run) {
    ask.checksum = options.checksum
                       ? *options.checksum
                       : ArgumentHash(header.interface_id, header.method_id, ask.params);
  }
  // A callee that waits for this call runs no read before it. A known step must keep its place
  // (C10).
  if (ahead == reads_.end() || header.calls_back() || self_.shard.journals().WasSent(ask))
    return Post(std::move(ask));
  auto later = kj::newPromiseAndFulfiller<kj::Promise<Payload>>();
  ahead->second.behind.emplace_back(std::move(ask), kj::mv(later.fulfiller));
  return kj::mv(later.promise);
}

kj::Promise<Payload> CallOrigins::Route(Ask&& ask) {
  if (ask.header.local_epoch != 0)
    return self_.caller.Call(std::move(ask.header), std::move(ask.params), ask.deadline);
  return of_turns_->Send(std::move(ask.header), std::move(ask.params), ask.deadline);
}

kj::Promise<Payload> CallOrigins::Post(Ask&& ask) {
  self_.worker.memory().OnTaken(sizeof ask + ask.params.size_bytes());
  const ShardId to = ShardOf(ask.header.actor, self_.worker.map());
  kept_.has_local_calls |= to == self_.shard.shard_id();
  return self_.shard.journals().Call(self_.host.clock().Recent(), to, std::move(ask));
}

void CallOrigins::EndRead(const ActorId& callee) {
  const auto reads = reads_.find(callee);
  if (--reads->second.open > 0) return;
  auto ended = reads_.extract(reads);
  for (auto& [ask, caller] : ended.mapped().behind) {
    if (ask.run && !kept_.Runs(*ask.run)) {
      caller->reject(Disconnected("the calling method has ended"));
    } else if (caller->isWaiting()) {
      caller->fulfill(Post(std::move(ask)));
    }
  }
}

kj::Own<CallScope> CallOrigins::BeginScope(std::string_view called) {
  kept_.RequireTurn(called);
  kept_.RequireFinal(called);
  const Id128 name = kept_.Frame().TakeId(self_.id, kActivationInterface, 0);
  return kj::refcounted<TurnScope>(*this, kj::addRef(*of_turns_), name, called);
}

kj::Promise<Payload> CallOrigins::CallWithoutTurn(CallHeader header, Payload params,
                                                  absl::Time deadline) {
  header.by_actor = true;
  if (header.local_epoch == 0 && (of_turns_->holds_calls() || !self_.shard.IsSafe(kept_.Needed())))
    return of_turns_->Send(std::move(header), std::move(params), deadline);
  return self_.caller.Call(std::move(header), std::move(params), deadline);
}

}  // namespace troupe
