#include "troupe/actors/stateless/actor_pool.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/interception.h"
#include "troupe/actors/calls/late_calls.h"
#include "troupe/actors/calls/method_context.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/stateless/stateless_context.h"
#include "troupe/rpc/status.h"

namespace troupe {

// One object of a pool, and the call that it is running.
class ActorPool::Object final : private StatelessContext {
 public:
  Object(ActorPool& pool, const ActorType& type)
      : StatelessContext(pool.host_, type.extensions),
        pool_(pool),
        type_(type),
        id_{type.id, ""},
        origin_(kj::refcounted<OfObject>(*this)) {}
  ~Object() noexcept(false) { origin_->Detach(); }

  bool busy() const { return call_.get() != nullptr || running_; }
  // Returns true if a call has failed or the object has called Deactivate(). Such an object runs no
  // further calls.
  bool spent() const { return spent_; }
  absl::Time idle_since() const { return idle_since_; }

  void Begin(kj::Own<InboundCall> call) {
    call_ = kj::mv(call);
    call_->NoteBegin();
    begun_at_ = pool_.host_.clock().Now();
    running_ = true;
    const UserCode::Scope scope(pool_.CodeFor(type_, *call_));
    work_ = Run().AsPromise().eagerlyEvaluate([this](kj::Exception&& e) { OnError(kj::mv(e)); });
  }

  void EndIfLate(absl::Time now) {
    if (call_.get() == nullptr || call_->deadline() > now) return;
    call_->Finish(Late());
  }

  // Returns true if the call has run for longer than the turn_limit of the type. The object must
  // then be destroyed: it probably waits for something that never comes. The caller gets an error.
  bool EndIfOverLimit(absl::Time now) {
    const auto limit = type_.options.turn_limit;
    if (call_.get() == nullptr || waits_for_slice_ || now < begun_at_ + limit) return false;
    call_->Finish(Failed(
        absl::StrCat(
            Describe(), " has not ended within ", absl::FormatDuration(limit),
            ", the turn_limit of its type: check what it waits for, or set a larger turn_limit"),
        ErrorCode::kTurnLimit));
    return true;
  }

 private:
  // Sends the calls that one object of the pool makes. Refs may keep this CallOrigin alive after
  // that object is gone.
  class OfObject final : public CallOrigin {
   public:
    explicit OfObject(Object& object) : object_(&object) {}
    void Detach() { object_ = nullptr; }
    kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                              Payload params, const CallOptions& options) override {
      if (object_ == nullptr || !object_->running_) {
        return Failed(
            "an actor of a pool made a call outside of its methods: wait for it in the method");
      }
      auto& pool = object_->pool_;
      CallHeader header{.actor = target, .interface_id = interface_id, .method_id = method_id};
      auto deadline = pool.host_.clock().Now() + std::min(options.TimeLimit(), kDeadlineMax);
      if (object_->call_.get() != nullptr) {
        // `chain` lists the actors that wait for the call that this object runs. They now also wait
        // for the new call that the object makes, so the new call gets the same list.
        header.chain = object_->call_->header().chain;
        header.metadata = object_->call_->header().metadata;
        deadline = std::min(deadline, object_->call_->deadline());
      }
      header.metadata = header.metadata.And(options.metadata);
      header.by_actor = true;
      return pool.caller_.Call(std::move(header), std::move(params), deadline, &pool.sequence_);
    }

   private:
    Object* object_;
  };

  std::string Describe() const {
    const auto& header = call_->header();
    return absl::StrCat(type_.methods.at({header.interface_id, header.method_id}).name,
                        " of the pool ", type_.name);
  }

  kj::Exception Late() const {
    const char* what = waits_for_slice_
                           ? " did not begin before its deadline, because its worker was too busy"
                           : " is still running at its deadline";
    return Overloaded(absl::StrCat(Describe(), what));
  }

  Task<void> Run() {
    // Continue in a later iteration of the event loop, not inside Deliver().
    auto later = kj::evalLater([] {});
    co_await later;
    if (actor_.get() == nullptr) {
      actor_ = UserCode::Current().For({place::kEnd}).Destroys(type_.make());
      actor_->Attach(*this);
      auto activated = actor_->OnActivate();
      co_await activated;
    }
    // Nothing may wait between this check and the method. Otherwise all objects could pass the
    // check before the first of them uses up the slice.
    if (pool_.slice_.over()) {
      waits_for_slice_ = true;
      auto woken = pool_.slice_.NextLook(TurnSlice::Actor::kHasWaited);
      co_await woken;
      KJ_DEFER(waits_for_slice_ = false);
      begun_at_ = pool_.host_.clock().Now();
      if (call_->deadline() <= begun_at_) co_return Finish(Late());
    }
    const auto& header = call_->header();
    auto context = kj::refcounted<MethodContext>(call_->params(), Origin());
    fetched_.emplace();
    auto done =
        actor_->server()
            .dispatchCall(header.interface_id, header.method_id,
                          capnp::CallContext<capnp::AnyPointer, capnp::AnyPointer>(*context))
            .promise;
    co_await done;
    CallOutcome outcome;
    KJ_IF_MAYBE (e, context->TakeResults([this] { return Describe(); }, outcome)) {
      outcome.emplace<kj::Exception>(kj::mv(*e));
    }
    context = nullptr;
    Finish(std::move(outcome));
  }

  // An error may have left the object in any state, so the next call gets a new object.
  void OnError(kj::Exception&& e) {
    spent_ = true;
    Finish(kj::mv(e));
  }

  void Finish(CallOutcome&& outcome) {
    auto call = kj::mv(call_);
    fetched_.reset();
    call->NoteEnd();
    idle_since_ = pool_.host_.clock().Now();
    // Call OnDone() later, because it may destroy this object, and with it the promise that is just
    // ending.
    pool_.tasks_.add(kj::evalLater([this, &pool = pool_, &type = type_] {
      running_ = false;
      pool.OnDone(type);
    }));
    call->Finish(std::move(outcome));
  }

  kj::Exception Refusal(std::string_view asked) const override {
    return Failed(absl::StrCat("an actor of the pool ", type_.name, " called ", std::string(asked),
                               ": actors of a pool have no state and no key. Call an actor by Get<",
                               type_.name,
                               ">(key) instead, or let the caller of the pool do this"));
  }

  // Implements ActorContext.
  const ActorId& id() const override { return id_; }
  void Deactivate() override { spent_ = true; }
  std::optional<Id128> TakeEffectId(const std::string& url) override {
    if (!fetched_) return std::nullopt;
    return DerivedId(InboundId(call_->header().id), {0, url}, kActivationInterface, 0,
                     (*fetched_)[url]++);
  }
  kj::Own<CallOrigin> Origin() override { return kj::addRef(*origin_); }
  ActorTimer AddTimer(TimerOptions, ActorTimer::Entry::Work) override { Refuse("StartTimer()"); }
  ParentSide& AsParent() override { Refuse("Children()"); }

  ActorPool& pool_;
  const ActorType& type_;
  const ActorId id_;  // The key is empty.
  kj::Own<OfObject> origin_;
  kj::Own<ActorBase> actor_;
  kj::Own<InboundCall> call_;
  // While the method runs: how many requests it has sent to each URL.
  std::optional<std::map<std::string, uint64_t>> fetched_;
  bool running_ = false;
  bool waits_for_slice_ = false;
  bool spent_ = false;
  absl::Time begun_at_, idle_since_;
  kj::Promise<void> work_ = nullptr;
};

ActorPool::ActorPool(Host& host, const Registry& registry, Router& router, TurnSlice& slice,
                     const Quarantine& quarantine, std::string node)
    : host_(host),
      registry_(registry),
      slice_(slice),
      quarantine_(quarantine),
      node_(std::move(node)),
      sequence_(host.RandomId()),
      caller_(router),
      tasks_(host.log(), "a pool's bookkeeping failed") {}

ActorPool::~ActorPool() noexcept(false) { Stop(); }

void ActorPool::Stop() { types_.clear(); }

// All objects of a pool count as one actor.
UserCode ActorPool::CodeFor(const ActorType& type, const InboundCall& call) {
  UserCode& code = types_[type.id].code;
  if (!code) code = CodeOfActor(host_, type, PoolKey(0));
  const CallHeader& header = call.header();
  return code.For(OccasionOf(header, type.methods.at({header.interface_id, header.method_id})));
}

void ActorPool::Deliver(kj::Own<InboundCall> call) {
  const auto& header = call->header();
  const ActorType& type = *registry_.Find(header.actor.type);
  if (type.has_state) {
    return call->Finish(
        Failed(absl::StrCat("actors of type ", type.name,
                            " have state, so there is no pool of them: call one of them, by Get<",
                            type.name, ">(key)")));
  }
  if (!type.methods.contains({header.interface_id, header.method_id})) {
    return call->Finish(Unimplemented(
        absl::StrCat("actor type ", type.name, " has no interface ", absl::Hex(header.interface_id),
                     " with a method ", header.method_id, "; is its schema older here?")));
  }
  const UserCode code = CodeFor(type, *call);
  if (!quarantine_.empty()) {
    const absl::Time now = host_.clock().Now();
    if (auto refusal = quarantine_.Refusal(now, code)) return call->Finish(*std::move(refusal));
    if (quarantine_.Holds(now, header.actor, code.occasion().place)) {
      return call->Finish(Moved{0, kHeldForRepair});
    }
  }
  if (!type.interceptors->empty() && !Intercept(*call, type, code, node_)) return;
  auto& of_type = types_[type.id];
  if (of_type.waiting.size() >= kPoolWaitingMax) {
    return call->Finish(
        Overloaded(absl::StrCat("the pool of ", type.name, " is full: all ", of_type.objects.size(),
                                " of its actors here are busy, and ", kPoolWaitingMax,
                                " calls wait; call again later, or give it a larger pool_size")));
  }
  of_type.waiting.push_back(kj::mv(call));
  Run(of_type);
}

void ActorPool::Run(OfType& of_type) {
  while (!of_type.waiting.empty()) {
    auto& objects = of_type.objects;
    const ActorType& type = *registry_.Find(of_type.waiting.front()->header().actor.type);
    auto free = std::find_if(objects.begin(), objects.end(),
                             [](const kj::Own<Object>& object) { return !object->busy(); });
    if (free == objects.end()) {
      if (objects.size() >= type.options.pool_size) return;
      free = objects.insert(objects.end(), kj::heap<Object>(*this, type));
    }
    auto call = kj::mv(of_type.waiting.front());
    of_type.waiting.pop_front();
    (*free)->Begin(kj::mv(call));
  }
}

void ActorPool::OnDone(const ActorType& type) {
  auto& of_type = types_.at(type.id);
  std::erase_if(of_type.objects,
                [](const kj::Own<Object>& object) { return object->spent() && !object->busy(); });
  Run(of_type);
}

void ActorPool::Tick(absl::Time now) {
  for (auto& [id, of_type] : types_) {
    const ActorType& type = *registry_.Find(id);
    auto& waiting = of_type.waiting;
    const size_t before = waiting.size();
    auto late = TakeLateCalls(waiting, now);
    for (auto& call : late) {
      call->Finish(Overloaded(
          absl::StrCat("a call to the pool of ", type.name, " found none of its ",
                       of_type.objects.size(), " actors here free before its deadline, as did ",
                       before - 1, " others; call again later, or give it a larger pool_size")));
    }
    for (auto& object : of_type.objects) object->EndIfLate(now);
    std::erase_if(of_type.objects,
                  [now](kj::Own<Object>& object) { return object->EndIfOverLimit(now); });
    Run(of_type);
    if (type.idle_timeout == absl::ZeroDuration()) continue;
    std::erase_if(of_type.objects, [&](const kj::Own<Object>& object) {
      return !object->busy() && now >= object->idle_since() + type.idle_timeout;
    });
  }
}

void ActorPool::NoteWaits(absl::Time now, LongestWait& longest) const {
  for (const auto& [id, of_type] : types_) {
    if (of_type.waiting.empty()) continue;
    const absl::Duration time = now - of_type.waiting.front()->arrived();
    if (time <= longest.time) continue;
    longest = {time, absl::StrCat("with ", of_type.waiting.size() - 1, " others at the pool of ",
                                  registry_.Find(id)->name, ", whose actors are all busy")};
  }
}

size_t ActorPool::objects() const {
  size_t count = 0;
  for (const auto& [id, of_type] : types_) count += of_type.objects.size();
  return count;
}

}  // namespace troupe
