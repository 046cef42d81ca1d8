#include "troupe/actors/activation/call_origins.h"

#include <algorithm>
#include <atomic>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/activation.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/newer_calls.h"
#include "troupe/actors/activation/quarantine.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/call_routes.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/channels/shard_channels.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/cut_short.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// From this format level on, the tentative calls of a scope are queries. Below it, a node of
// 1.0.0-rc.1 may replay the journal, and would make each call again that it does not find there.
constexpr uint32_t kLevelOfTentativeQueries = 2;

// Returns true if a pool or the threads for Offload() have not taken the work.
bool HasFoundNoRoom(const kj::Exception& error) { return ErrorCodeOf(error) == ErrorCode::kBusy; }

// Returns the method, if this node knows that a call of it may change the actor `target`.
const MethodInfo* FindChange(const ActorSelf& caller, const ActorId& target, uint64_t interface_id,
                             uint16_t method_id) {
  if (IsObserverKey(target.key) || IsPoolKey(target.key)) return nullptr;
  const ActorType* const type = caller.worker.registry().Find(target.type);
  const MethodInfo* const method = type ? type->FindMethod(interface_id, method_id) : nullptr;
  return method == nullptr || method->read_only ? nullptr : method;
}

// Returns the key for the calls of the running turn. They need one if a client's retry would run
// the turn again after a loss of this shard, and a durable shard could recognize them (C23).
EffectKey KeyOfEffects(const ActorSelf& self, const KeptState& kept) {
  if (!kept.open() || kept.turn->call.get() == nullptr) return {};
  const CallId& id = kept.turn->call->header().id;
  const auto* const by = std::get_if<ActorCall>(&id);
  if (by != nullptr ? !by->key : !HasKey(id)) return {};
  const ClusterState& map = self.worker.map();
  if (map.IsDurable(self.shard.id())) return {};
  if (by != nullptr) return by->key;
  if (!map.IsOnDisk() || map.format_level < kLevelOfLosses) return {};
  return {self.shard.commits.lineage(), self.type.options.idempotency_ttl};
}

struct OffloadedJob {
  explicit OffloadedJob(kj::Function<void()> work) : work(kj::mv(work)) {}

  kj::Function<void()> work;
  std::atomic<bool> has_begun = false;
};

// Names an awaited call by the call that has caused it, and by its place in the run. If it crashes
// the node before the journal is safe, its caller runs again under another id (C26), and the
// Quarantine recognizes it only by this (P8.4). Nodes at format level 1 go by its id.
CallHeader WithDescent(CallHeader header, const ActorSelf& self, KeptState& kept) {
  const uint64_t cause = kept.turn->code.occasion().call;
  if (cause == 0 || self.worker.map().format_level == 1) return header;
  auto& call = std::get<ActorCall>(header.id);
  const Id128& run = kept.Frame().inbound;
  const uint64_t place = HashOfCall({call.id.hi - run.hi, call.id.lo - run.lo});
  call.descent = HashOfCall({cause + self.key_hash, place});
  return header;
}

}  // namespace

kj::Exception CallOrigins::Deactivated() {
  return Disconnected("the calling actor has been deactivated");
}

// The origin of the refs that the actor's methods use. It is shared with these refs, and may
// outlive the activation.
class CallOrigins::TurnOrigin final : public CallOrigin {
 public:
  explicit TurnOrigin(CallOrigins& calls) : calls_(&calls) {}

  void Detach() { calls_ = nullptr; }
  CallOrigins* calls() const { return calls_; }  // Null after Detach().

  // Resolves to `results` as soon as the actor may read them (newer_calls.h).
  kj::Promise<Payload> WhenKnown(const CalledMethod& called, Payload results) {
    if (calls_ == nullptr ||
        !calls_->self_.turns.HoldsBack(called.type, called.interface_id, called.method_id, results))
      return results;
    auto again = [self = kj::addRef(*this), called, results = std::move(results)]() mutable {
      return self->WhenKnown(called, std::move(results));
    };
    return calls_->self_.host.timer().afterDelay(ToKj(kNewerResultsAgain)).then(kj::mv(again));
  }
  kj::Promise<Payload> WhenKnown(const CalledMethod& called, kj::Promise<Payload> answer) {
    return answer.then([self = kj::addRef(*this), called](Payload&& results) mutable {
      return self->WhenKnown(called, std::move(results));
    });
  }

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    if (calls_ == nullptr) return Deactivated();
    return calls_->Call(target, interface_id, method_id, std::move(params), options);
  }

  StartedCall Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                    Payload params, const SendOptions& options) override {
    Activation* const callee = calls_ == nullptr ? nullptr : calls_->self_.shard.FindCallee(target);
    StartedCall call;
    if (callee == nullptr ||
        !calls_->CallDirectly({*callee, interface_id, method_id, params, options}, call))
      call.later = Call(target, interface_id, method_id, std::move(params), options);
    return call;
  }

  // Sends the call when all changes on which it may depend are safe (P6.6).
  Task<Payload> Send(Router::Caller& caller, CallHeader header, Payload params,
                     absl::Time deadline) {
    const TaskGroup::Scope no_group({});  // Nobody needs to await a read (R9).
    return SendWhenSafe(caller, std::move(header), std::move(params), deadline);
  }

  bool holds_calls() const { return held_ > 0; }

 private:
  Task<Payload> SendWhenSafe(Router::Caller& caller, CallHeader header, Payload params,
                             absl::Time deadline) {
    const auto alive = kj::addRef(*this);
    kj::Promise<Payload> answer = nullptr;
    {
      ++held_;
      KJ_DEFER(--held_);
      auto safe = co_await Settled(calls_->kept_.EarlierSafe());
      if (!safe.ok()) {
        answer = kj::mv(safe.error());
      } else if (calls_ == nullptr) {
        answer = Deactivated();
      } else {
        answer = caller.Call(std::move(header), std::move(params), deadline);
      }
    }
    auto outcome = co_await Settled(answer);
    if (!outcome.ok()) co_await Fail(kj::mv(outcome.error()));
    co_return std::move(outcome.value());
  }

  CallOrigins* calls_;
  size_t held_ = 0;  // The calls that wait in Send(). Later calls must not overtake them.
};

// Makes letters of calls made by Tell(). If that fails, throws the error into the turn that
// calls Tell().
class CallOrigins::OneWayOrigin final : public CallOrigin {
 public:
  OneWayOrigin(const ActorSelf& self, KeptState& kept) : self_(self), kept_(&kept) {
    copies_params_ = true;
  }

  void Detach() { kept_ = nullptr; }

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    Start(target, interface_id, method_id, std::move(params), options);
    return kj::NEVER_DONE;  // Tell() drops this promise.
  }
  StartedCall Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                    Payload params, const SendOptions& options) override {
    KeptState& kept = this->kept();
    ReplyNote note{.outcome = Ending::kGone,
                   .ignores_declared_errors = options.ignores_declared_errors};
    if (const EffectKey key = KeyOfEffects(self_, kept);
        key && !IsObserverKey(target.key) && !IsPoolKey(target.key))
      note.key = key.ForOneWayCall();
    std::string bytes;
    if (note.key || note.ignores_declared_errors) bytes = BytesOfNote(note);
    // One-way calls are counted apart, because the steps must be the same with and without a key.
    if (note.key) AppendFlat(kept.Frame().TakeId(target, ~interface_id, method_id), bytes);
    kept.Tell(target, interface_id, method_id, params, options.metadata, bytes);
    return {EmptyResults()};
  }
  kj::Promise<Payload> Refuse(kj::Exception&& why) override { Throw(kj::mv(why)); }

 private:
  KeptState& kept() {
    if (kept_ == nullptr) Throw(Deactivated());
    return *kept_;
  }

  const ActorSelf& self_;  // Valid while `kept_` is set.
  KeptState* kept_;        // Null if a Tell object has outlived its activation.
};

// Lets a module, such as that of transactions, make calls as steps of one run (call_scope.h). These
// calls fail once the run's turn has ended.
class CallOrigins::TurnScope final : public CallScope {
 public:
  TurnScope(CallOrigins& calls, kj::Own<TurnOrigin> turns, Id128 name, Id128 id,
            std::string_view called)
      : turns_(kj::mv(turns)),
        called_(called),
        self_(calls.self_.id),
        turn_(calls.kept_.turn->number),
        name_(name),
        id_(id),
        caller_(calls.self_.worker.router()) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    CallOrigins* const calls = turns_->calls();
    if (calls == nullptr) return Deactivated();
    if (journal() == nullptr) {
      return Failed(absl::StrCat("the method of ", calls->self_.Name(), " that called ", called_,
                                 " has ended: wait for it in the method"));
    }
    const bool is_effect = !options.checksum;
    SendOptions limits = options;
    if (is_effect) limits.deadline.reset();
    StepKey key = calls->TakeStep(target, interface_id, method_id, params, options);
    CallHeader header = calls->HeaderOfTurn(target, interface_id, method_id, key.id, options);
    if (!is_effect && TravelsAsQuery(target))
      return CallAsQuery(std::move(key), std::move(header), std::move(params), options);
    // A scope has one effect, such as a commit, which a retry after a loss must not repeat (C23).
    if (auto& call = std::get<ActorCall>(header.id); call.key && is_effect)
      call.id = DerivedId(name_, target, interface_id, method_id, 0);
    return calls->CallByLetter(std::move(key), std::move(header), std::move(params), limits,
                               is_effect);
  }
  Host* host() override {
    return turns_->calls() == nullptr ? nullptr : &turns_->calls()->self_.host;
  }
  Id128 id() const override { return id_; }
  const ActorId& self() const override { return self_; }
  kj::Promise<void> Sleep(absl::Duration duration) override {
    return journal() == nullptr ? kj::Promise<void>(Deactivated())
                                : turns_->calls()->Sleep(duration);
  }
  bool AcceptsRecordedCalls() const override {
    return journal() != nullptr && journal()->accepts_recorded_effects();
  }

  std::optional<absl::Time> latest() const override {
    if (journal() == nullptr) return absl::InfinitePast();
    if (journal()->has_effects()) return std::nullopt;
    return turns_->calls()->kept_.turn->deadline;
  }
  void RefuseMethod(const kj::Exception& why) override {
    if (journal() != nullptr) journal()->Refuse(kj::cp(why));
  }
  void NoteNoEffect(const ActorId& callee, Id128 call) override {
    if (journal() != nullptr) journal()->NoteNoEffect(call, callee);
  }
  uint32_t format_level() const override {
    return turns_->calls() == nullptr ? 1 : turns_->calls()->self_.worker.map().format_level;
  }
  kj::Promise<Payload> WhenKnown(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                                 Payload results) override {
    return turns_->WhenKnown({callee.type, interface_id, method_id}, std::move(results));
  }
  std::optional<uint64_t> RecallOrNote(Id128 name, uint64_t choice) override {
    return journal() == nullptr ? std::nullopt : journal()->RecallOrNote(name, choice);
  }

 private:
  Journal* journal() const {  // Null once the turn has ended.
    const CallOrigins* calls = turns_->calls();
    const bool runs = calls != nullptr && calls->kept_.open() && calls->kept_.turn->number == turn_;
    return runs ? calls->kept_.turn->journal.get() : nullptr;
  }

  // A tentative call is a letter only if it would overtake a call that the method has made by other
  // means. Once a query has gone to an actor, all later calls follow it, so that they stay in
  // order.
  bool TravelsAsQuery(const ActorId& target) {
    if (queried_.contains(target)) return true;
    if (format_level() < kLevelOfTentativeQueries || journal()->HasLettersFor(target) ||
        !turns_->calls()->self_.caller.IsIdle(target))
      return false;
    return queried_.insert(target).second;
  }

  // Sends the call as a client would, so that neither it nor its answer needs a batch of this
  // shard.
  kj::Promise<Payload> CallAsQuery(StepKey&& key, CallHeader&& header, Payload params,
                                   const SendOptions& options) {
    CallOrigins& calls = *turns_->calls();
    if (calls.IsRefusedForLoad()) return kj::NEVER_DONE;
    std::get<ActorCall>(header.id).key = {};
    header.chain.back().has_effects = journal()->has_effects();
    const absl::Time deadline = calls.DeadlineOf(options, calls.self_.Now(), nullptr);
    auto attempt = [self = kj::addRef(*this), header = std::move(header),
                    params = std::move(params), deadline]() mutable -> kj::Promise<Payload> {
      return self->turns_->Send(self->caller_, std::move(header), std::move(params), deadline);
    };
    const TaskGroup::Scope no_group({});  // The module decides what becomes of an error.
    return journal()->Make(std::move(key), {kj::mv(attempt)});
  }

  kj::Own<TurnOrigin> turns_;
  const std::string called_;
  const ActorId self_;
  const uint64_t turn_;
  const Id128 name_;  // Unlike `id_`, it follows from the run's id alone.
  const Id128 id_;
  // The queries must not wait behind those of another scope, which may be waiting for this one.
  Router::Caller caller_;
  std::set<ActorId> queried_;
};

CallOrigins::CallOrigins(ActorSelf& self, KeptState& kept)
    : self_(self),
      kept_(kept),
      of_turns_(kj::refcounted<TurnOrigin>(*this)),
      told_(kj::refcounted<OneWayOrigin>(self, kept)) {}

CallOrigins::~CallOrigins() noexcept(false) {
  Detach();
  kj::downcast<OneWayOrigin>(*told_).Detach();
}

void CallOrigins::Detach() { of_turns_->Detach(); }

kj::Own<CallOrigin> CallOrigins::OfTurns() { return kj::addRef(*of_turns_); }

// ---- What all calls need

Journal& CallOrigins::BeginJournal() {
  TurnFrame& frame = kept_.Frame();
  Journal& journal =
      *(kept_.turn->journal = self_.shard.channels().journals().Begin(self_.id, frame.inbound));
  journal.Attach(self_.turns);
  if (const auto early = kept_.turn->early_now) journal.Now([early] { return *early; });
  for (; !frame.early_reads.empty(); frame.early_reads.pop_front()) {
    const auto& read = frame.early_reads.front();
    journal.NoteDirectRead(TakeStep(read.callee, read.interface_id, read.method_id, read.params,
                                    {.params_schema = read.params_schema}),
                           read.results);
  }
  return journal;
}

StepKey CallOrigins::TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                              const Payload& params, const SendOptions& options) {
  if (records()) JournalOfRun();  // The early reads get their numbers first.
  Id128 id = options.id ? *options.id : kept_.Frame().TakeStep(callee, interface_id, method_id);
  return {id, callee, interface_id, method_id,
          options.checksum
              ? *options.checksum
              : CallFingerprint(interface_id, method_id, params, SchemaOfParams(options))};
}

// Refuses the run, and returns true, if it would add to a load that is too high already (R3).
// Called just before a letter or request leaves. Only the first of these can be refused, because
// the run may have an effect from then on.
bool CallOrigins::IsRefusedForLoad() {
  Journal& journal = JournalOfRun();
  if (journal.shared() && !Mutated(kLoadRefusesEffects)) return false;
  const char* const method = kept_.turn->code.occasion().place;
  // A run for which another actor waits goes on, because that actor's run may be one of those that
  // take the room.
  const bool has_room =
      kept_.Frame().chain.size() > 1 ||
      self_.worker.waiting_runs.HasRoomFor({self_.id.type, method}, self_.worker.memory().budget());
  if (has_room && !kept_.FeedsCongestion()) return false;
  journal.Refuse(Overloaded(
      absl::StrCat(method, " on ", self_.Name(), " did not run: ",
                   has_room ? "too many one-way calls wait for an actor that it tells"
                            : absl::StrCat("too many methods on node ", self_.worker.node(),
                                           " wait for other actors or services"),
                   "; call again later, and see `troupe status`"),
      ErrorCode::kCongested));
  return true;
}

// A call inherits the deadline of its caller only where missing it cannot leave a run half done.
absl::Time CallOrigins::DeadlineOf(const SendOptions& options, absl::Time now,
                                   const InboundCall* read) const {
  const absl::Time own = now + std::min(options.TimeLimit(), kDeadlineMax);
  if (!kept_.open()) return read == nullptr ? own : std::min(own, read->deadline());
  return options.deadline || kept_.has_effects() ? own : std::min(own, kept_.turn->deadline);
}

// Reads may nest deeper than a chain can be long. A cycle through the reads that are missing from
// the chain is not detected, and ends at their deadline.
CallChain CallOrigins::ChainOfRead(const InboundCall* read) const {
  CallChain chain = read == nullptr ? CallChain() : read->header().chain;
  if (chain.size() < kChainMax) chain.push_back({self_.id});
  return chain;
}

[[gnu::flatten]] CallHeader CallOrigins::HeaderOfTurn(const ActorId& callee, uint64_t interface_id,
                                                      uint16_t method_id, Id128 step,
                                                      const SendOptions& options) {
  const TurnFrame& frame = kept_.Frame();
  return {.actor = callee,
          .interface_id = interface_id,
          .method_id = method_id,
          .id = ActorCall{.caller = self_.id,
                          .id = step,
                          .unattended = kept_.turn->unattended,
                          .relay = frame.relay,
                          .key = KeyOfEffects(self_, kept_)},
          .chain = frame.chain,
          .metadata = kept_.turn->metadata.And(options.metadata)};
}

// Makes the call *local* if it may be: delivered within the shard, without waiting for
// replication (P6.24). A local call can run at once, on the caller's stack. So a call back to an
// actor that waits for it is never local.
void CallOrigins::TryLocal(CallHeader& header) {
  if (header.interface_id == kActivationInterface || header.calls_back() ||
      !self_.shard.Has(header.actor))
    return;
  header.local_epoch = self_.shard.commits.epoch();
  header.local_shard = self_.shard.id();
  kept_.has_local_calls = true;
}

// ---- The ways in which a call travels

kj::Promise<Payload> CallOrigins::Call(const ActorId& target, uint64_t interface_id,
                                       uint16_t method_id, Payload params,
                                       const SendOptions& options) {
  const bool may_only_read =
      kept_.open() ? !kept_.in_run() && !kept_.turn->tentative : kept_.reads > 0;
  // The callee would refuse a change, too, but only a caller that waits would hear of it.
  if (const auto* change =
          may_only_read ? FindChange(self_, target, interface_id, method_id) : nullptr) {
    return RejectedCall(Failed(absl::StrCat(self_.Name(), " has called ", change->name, " on ",
                                            self_.worker.NameOf(target), kWhereNoEffectIsAllowed)));
  }
  if (!kept_.open()) {
    if (kept_.reads == 0) {
      return Failed(absl::StrCat("actor ", self_.Name(),
                                 " made a call outside of a turn: wait for it in the method"));
    }
    const InboundCall* const read = self_.turns.CallOfRead();
    CallHeader header{target, interface_id, method_id, {}, ChainOfRead(read)};
    header.metadata = read ? read->header().metadata.And(options.metadata) : options.metadata;
    header.only_reads = true;
    TryLocal(header);
    return of_turns_->WhenKnown({target.type, interface_id, method_id},
                                CallWithoutTurn(std::move(header), std::move(params),
                                                DeadlineOf(options, self_.Now(), read)));
  }
  if (kept_.turn->tentative) return RejectedCall(self_.parts->holder()->ForbidCall(target));
  if (ChangesFromBody(target, options) &&
      !self_.worker.IsReadOnly({target, interface_id, method_id}))
    return RejectedCall(OrdinaryCallInBody());
  if (options.id) {
    return RejectedCall(Failed(absl::StrCat("actor ", self_.Name(),
                                            " has used WithIdempotencyKey(), which is for clients: "
                                            "the calls of a method take effect once without it")));
  }

  StepKey key = TakeStep(target, interface_id, method_id, params, options);
  CallHeader header = HeaderOfTurn(target, interface_id, method_id, key.id, options);
  if (!records() || (!IsOrdered(header) && !options.is_read)) {
    header.only_reads = true;
    TryLocal(header);
    return Route(std::move(header), std::move(params), DeadlineOf(options, self_.Now(), nullptr));
  }
  if (IsObserverKey(target.key) || IsPoolKey(target.key))
    return CallOutsideOfShards(std::move(key), std::move(header), std::move(params), options);
  // If neither the ref nor this node knows that the method only reads, the call counts as an effect
  // until its answer says otherwise.
  const bool is_read = options.is_read || self_.worker.IsReadOnly(header);
  if (is_read && !JournalOfRun().HasLettersFor(target))
    return ReadInRun(std::move(key), std::move(header), std::move(params), options);
  return CallByLetter(std::move(key), std::move(header), std::move(params), options, !is_read);
}

kj::Promise<Payload> CallOrigins::CallByLetter(StepKey&& key, CallHeader&& header, Payload params,
                                               const SendOptions& options, bool is_effect) {
  if (auto why = WhyNotCallable(header, params, &self_.worker.map()))
    return RejectedCall(*std::move(why));
  if (IsRefusedForLoad()) return kj::NEVER_DONE;
  if (!is_effect) std::get<ActorCall>(header.id).key = {};
  self_.worker.memory().OnTaken(sizeof(Ask) + params.size_bytes());
  kept_.has_local_calls |= ShardOf(header.actor, self_.worker.map()) == self_.shard.id();
  // A doubtful call keeps its deadline. Otherwise an untrusted caller could make the actor wait for
  // ever, by passing it a ref to a type that nobody hosts.
  const bool has_own_deadline = options.deadline || kept_.MayBeFalseRef(header);
  const bool is_of_module = header.interface_id == kActivationInterface;
  auto answer = JournalOfRun().Call({.key = std::move(key),
                                     .header = WithDescent(std::move(header), self_, kept_),
                                     .params = std::move(params),
                                     .deadline = DeadlineOf(options, self_.Now(), nullptr),
                                     .has_own_deadline = has_own_deadline,
                                     .is_effect = is_effect});
  return is_of_module ? kj::mv(answer) : ReportIfCutShort(kj::mv(answer));
}

// Makes a read that the journal records, and retries if troupe refuses it. `begun` is the first
// attempt, if that was a direct call.
kj::Promise<Payload> CallOrigins::ReadInRun(StepKey&& key, CallHeader&& header, Payload params,
                                            const SendOptions& options,
                                            kj::Maybe<kj::Promise<Payload>> begun) {
  TryLocal(header);
  header.only_reads = true;
  const SendOptions limits{.deadline = options.deadline, .usual_deadline = options.usual_deadline};
  auto attempt = [this, header = std::move(header), params = std::move(params), limits,
                  begun = kj::mv(begun)]() mutable -> kj::Promise<Payload> {
    KJ_IF_MAYBE (first, std::exchange(begun, nullptr)) return kj::mv(*first);
    header.chain.back().has_effects = kept_.has_effects();
    return Route(header, params, DeadlineOf(limits, self_.Now(), nullptr));
  };
  const auto is_refusal = [](const kj::Exception& error) {
    return error.getType() != kj::Exception::Type::FAILED && !IsFromCallee(error);
  };
  const TaskGroup::Scope no_group({});  // Nobody needs to await a read (R9).
  return JournalOfRun().Make(
      std::move(key),
      {kj::mv(attempt), options.deadline ? nullptr : +is_refusal, Query::Kind::kRead});
}

// Pools and observers have no stored answers, so a call that may have begun is not tried again.
kj::Promise<Payload> CallOrigins::CallOutsideOfShards(StepKey&& key, CallHeader&& header,
                                                      Payload params, const SendOptions& options) {
  const absl::Duration limit = std::min(options.TimeLimit(), kDeadlineMax);
  auto attempt = [this, header = std::move(header), params = std::move(params), limit]() mutable {
    // If the pool crashes its node, the Quarantine knows the call by its id, so a replay keeps
    // that.
    if (IsPoolKey(header.actor.key)) {
      JournalOfRun().Share();
      kept_.MarkDirty();
    }
    header.chain.back().has_effects = kept_.has_effects();
    return Route(header, params, self_.Now() + limit);
  };
  return JournalOfRun().Make(std::move(key),
                             {kj::mv(attempt), options.deadline ? nullptr : &HasFoundNoRoom});
}

kj::Promise<Payload> CallOrigins::Route(CallHeader header, Payload params, absl::Time deadline) {
  const CalledMethod called{header.actor.type, header.interface_id, header.method_id};
  if (header.local_epoch != 0) {
    return of_turns_->WhenKnown(called,
                                self_.caller.Call(std::move(header), std::move(params), deadline));
  }
  return of_turns_->WhenKnown(
      called, of_turns_->Send(self_.caller, std::move(header), std::move(params), deadline));
}

kj::Promise<Payload> CallOrigins::CallWithoutTurn(CallHeader header, Payload params,
                                                  absl::Time deadline) {
  header.by_actor = true;
  if (header.local_epoch == 0 && (of_turns_->holds_calls() || header.calls_back() ||
                                  !self_.shard.commits.IsSafe(kept_.Needed())))
    return of_turns_->Send(self_.caller, std::move(header), std::move(params), deadline);
  return self_.caller.Call(std::move(header), std::move(params), deadline);
}

// ---- Steps other than calls

kj::Own<CallScope> CallOrigins::BeginScope(std::string_view called) {
  kept_.RequireRun(called);
  if (self_.stopped) Throw(Deactivated());
  // A one-way call that is retried has the same run id, but its scopes need new ids. A replay needs
  // the old ones. So half of the id is random, and the journal records it.
  const Id128 name = kept_.Frame().TakeId(self_.id, kActivationInterface, 0);
  const uint64_t fresh = self_.host.RandomId().lo;
  const Id128 id{name.hi, JournalOfRun().RecallOrNote(name, fresh).value_or(fresh)};
  return kj::refcounted<TurnScope>(*this, kj::addRef(*of_turns_), name, id, called);
}

kj::Promise<Payload> CallOrigins::Request(const OutsideRequest& request, SendRequest send) {
  if (self_.stopped) return Deactivated();
  if (request.has_effect) kept_.RequireRun("Fetch() with a request that changes something");
  if (request.has_effect && TaskGroup::CurrentMayRunAgain())
    Throw(NotInBody("use Fetch() with a request that changes something"));
  if (!records()) return send({.is_known = false});
  if (request.has_effect && IsRefusedForLoad()) return kj::NEVER_DONE;
  const ActorId service{0, request.target.substr(0, kKeyBytesMax)};
  StepKey key =
      TakeStep(service, 0, 0, request.content, {.checksum = ArgumentHash(0, 0, request.content)});
  const absl::Time now = self_.worker.WallNow();
  SentBefore before;
  if (request.has_effect) before.at = JournalOfRun().WhenBegun(key, now);
  Query query{.attempt = [send = kj::mv(send), before]() mutable { return send(before); },
              .kind = request.has_effect ? Query::Kind::kEffect : Query::Kind::kOther,
              .begins = now};
  return JournalOfRun().Make(std::move(key), std::move(query));
}

kj::Promise<void> CallOrigins::Sleep(absl::Duration duration) {
  const auto sleep = [&timer = self_.host.timer(), duration] {
    return timer.afterDelay(ToKj(duration));
  };
  if (!records()) return sleep();
  auto attempt = [sleep] { return sleep().then([] { return EmptyResults(); }); };
  return JournalOfRun()
      .Make(TakeStep({0, "a Sleep()"}, 0, 0, {}, {.checksum = 0}),
            {.attempt = kj::mv(attempt), .kind = Query::Kind::kSleep})
      .ignoreResult();
}

kj::Promise<void> CallOrigins::Offload(kj::Function<void()> work,
                                       std::shared_ptr<std::string> result) {
  if (self_.stopped) return Deactivated();
  work = UserCode::Current().Carry(kj::mv(work));
  if (!records()) return self_.host.Offload(kj::mv(work));
  const auto job = std::make_shared<OffloadedJob>(kj::mv(work));
  auto attempt = [&host = self_.host, job, result] {
    auto done = host.Offload([job] {
      job->has_begun = true;
      kj::Function<void()>(kj::mv(job->work))();
    });
    return done.then(
        [result]() -> kj::Promise<Payload> {
          return result != nullptr && result->size() <= kCallBytesMax ? PackBytes(*result)
                                                                      : Payload();
        },
        [job](kj::Exception&& error) -> kj::Promise<Payload> {
          return job->has_begun ? kj::mv(error) : Overloaded(Words(error), ErrorCode::kBusy);
        });
  };
  return JournalOfRun()
      .Make(TakeStep({0, "an Offload()"}, 0, result != nullptr, {}, {.checksum = 0}),
            {kj::mv(attempt), &HasFoundNoRoom})
      .then([job, result](Payload&& recorded) {
        if (!job->has_begun && result != nullptr) *result = UnpackBytes(recorded);
      });
}

absl::Time CallOrigins::Now() {
  const auto clock = [this] { return self_.worker.WallNow(); };
  if (!records()) return clock();
  if (kept_.turn->journal != nullptr) return kept_.turn->journal->Now(clock);
  std::optional<absl::Time>& early = kept_.turn->early_now;
  if (!early) early = absl::FromUnixNanos(absl::ToUnixNanos(clock()));  // As the journal keeps it.
  return *early;
}

uint64_t CallOrigins::Random() {
  return records() ? JournalOfRun().Random() : self_.host.RandomId().lo;
}

// ---- Direct calls, which need neither a letter nor the Router to begin (docs/channels.md C12)

// Returns false, without making the call, if it must travel in another way: because the callee is
// not free, because the call would fail or its rights must be checked, or because it could overtake
// an earlier call to that actor.
inline bool CallOrigins::CallDirectly(Nearby call, StartedCall& out) {
  const ActorId& target = call.callee.id();
  const MethodInfo* const method = call.method =
      call.callee.type().FindMethod(call.interface_id, call.method_id);
  if (method == nullptr || call.params.size_bytes() > kCallBytesMax ||
      !call.options.metadata.empty())
    return false;
  if (kept_.open() ? kept_.turn->tentative : kept_.reads == 0) return false;
  if (!method->read_only && (!records() || TaskGroup::CurrentMayRunAgain())) return false;
  // Interceptors may judge a turn's call by its caller, whom a direct read does not name.
  if (method->read_only && kept_.open() && !call.callee.type().interceptors->empty()) return false;
  const Journal* const journal = kept_.open() ? kept_.turn->journal.get() : nullptr;
  if ((journal != nullptr && !journal->MayCallDirectly(target)) || !self_.caller.IsIdle(target))
    return false;
  if (!method->read_only &&
      (call.options.id || call.options.checksum || kept_.Frame().chain.size() > kChainMax))
    return false;
  if (!kept_.open()) call.read = self_.turns.CallOfRead();
  const CallMetadata& metadata = kept_.open() ? kept_.turn->metadata
                                 : call.read  ? call.read->header().metadata
                                              : call.options.metadata;
  if (!metadata.empty() && IsRelayed(metadata)) return false;
  const absl::Time now = call.now = self_.Now();
  // Only a first effect inherits the deadline of its run, as if it had left in a letter (R2).
  const bool is_patient = !method->read_only && kept_.has_effects() && !call.options.deadline;
  call.deadline = is_patient ? absl::InfiniteFuture() : DeadlineOf(call.options, now, call.read);
  if (call.deadline <= now || !self_.shard.AdmitsAtOnce(now, *method)) return false;
  // A change may have to wait after all, because it then gets a letter. Nothing would send a read
  // again if its activation ended, so a read must not get into a mailbox.
  if (!(method->read_only ? call.callee.WouldReadAtOnce(now) : call.callee.idle())) return false;
  kept_.has_local_calls = true;
  if (!method->read_only) {
    ChangeDirectly(call, out);
  } else {
    ReadDirectly(call, metadata, out);
    if (records()) RecordDirectRead(call, out);
  }
  return true;
}

// Gives the call to its actor. See InboundCall::Attend() for `keep` and for the result.
[[gnu::always_inline]] inline std::optional<Payload> CallOrigins::Deliver(
    const Nearby& nearby, kj::Own<InboundCall> call, InboundCall::Keeper keep) {
  CallHeader& header = call->ChangeHeader();
  header.chain.back().has_effects |= kept_.has_effects();
  header.local_epoch = self_.shard.commits.epoch();
  call->method = nearby.method;
  call->Measure(nearby.callee.times(), nearby.now);
  const auto deliver = [&](kj::Own<InboundCall> call) {
    nearby.callee.Deliver(nearby.now, kj::mv(call));
  };
  return InboundCall::Attend(kj::mv(call), deliver, keep);
}

void CallOrigins::ReadDirectly(const Nearby& call, const CallMetadata& metadata, StartedCall& out) {
  const auto header = [&] {
    return CallHeader{.actor = call.callee.id(),
                      .interface_id = call.interface_id,
                      .method_id = call.method_id,
                      .chain = kept_.open() ? kept_.Frame().chain : ChainOfRead(call.read),
                      .metadata = metadata,
                      .by_actor = true};
  };
  const auto keep = [&](CallHeader& read) -> InboundCall::Answer {
    const absl::Duration time = call.deadline - call.now;
    auto late = self_.host.timer()
                    .afterDelay(ToKj(time))
                    .then([&worker = self_.worker, header = read, time] {
                      return kj::Promise<Payload>(
                          NoAnswer(header, &worker.map(), time, "running at this node"));
                    });
    Fulfiller<Payload> answer;
    out.later = answer.MakePromise().exclusiveJoin(kj::mv(late));
    return [caller = kj::mv(answer)](CallOutcome&& outcome) mutable {
      Settle(caller, std::move(outcome));
    };
  };
  if (auto results = Deliver(call, kj::heap<InboundCall>(header, call.params, call.deadline), keep))
    out.results = *std::move(results);
}

// Records a direct read as a step of the run. A few small ones wait in the turn's frame instead, so
// that a run that only reads needs no journal.
void CallOrigins::RecordDirectRead(const Nearby& call, StartedCall& out) {
  constexpr size_t kEarlyReadsMax = 1024, kEarlyReadBytesMax = 4 << 10;
  const ActorId& target = call.callee.id();
  auto& early_reads = kept_.Frame().early_reads;
  if (out.later == nullptr && kept_.turn->journal == nullptr &&
      early_reads.size() < kEarlyReadsMax &&
      call.params.size_bytes() + out.results.size_bytes() <= kEarlyReadBytesMax)
    return early_reads.push_back({target, call.interface_id, call.method_id, call.params,
                                  out.results, call.options.params_schema});
  StepKey key = TakeStep(target, call.interface_id, call.method_id, call.params, call.options);
  if (out.later == nullptr) return JournalOfRun().NoteDirectRead(std::move(key), out.results);
  CallHeader header = HeaderOfTurn(target, call.interface_id, call.method_id, key.id, call.options);
  out.later =
      ReadInRun(std::move(key), std::move(header), call.params, call.options, kj::mv(out.later));
}

inline void CallOrigins::ChangeDirectly(const Nearby& call, StartedCall& out) {
  if (IsRefusedForLoad()) return (void)out.later.emplace(kj::NEVER_DONE);
  const ActorId& target = call.callee.id();
  Journal& journal = JournalOfRun();
  StepKey key = TakeStep(target, call.interface_id, call.method_id, call.params, call.options);
  self_.worker.memory().OnTaken(sizeof(Ask));
  const auto header = [&] {
    return WithDescent(
        HeaderOfTurn(target, call.interface_id, call.method_id, key.id, call.options), self_,
        kept_);
  };
  const auto keep = [&](CallHeader& change) {
    out.later = journal.Call({.key = key,
                              .header = header(),
                              .params = call.params,
                              .deadline = call.deadline,
                              .has_own_deadline = call.options.deadline.has_value(),
                              .has_begun = true});
    return self_.shard.channels().deliveries().OpenNewest(change);
  };
  if (auto results = Deliver(call, kj::heap<InboundCall>(header, call.params, call.deadline), keep))
    out.later = journal.NoteDirectChange(std::move(key), *std::move(results));
  KJ_IF_MAYBE (answer, out.later) *answer = ReportIfCutShort(kj::mv(*answer));
}

}  // namespace troupe
