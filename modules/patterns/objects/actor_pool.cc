#include "troupe/patterns/objects/actor_pool.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/method_metadata.h"
#include "troupe/actors/calls/interception.h"
#include "troupe/actors/calls/late_calls.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/stateless/object_mailbox.h"
#include "troupe/actors/worker/worker.h"
#include "troupe/patterns/objects/stateless_context.h"
#include "troupe/patterns/pools.h"
#include "troupe/rpc/status.h"

namespace troupe {

// One object of a pool, and the call that it is running.
class ActorPool::Object final : private StatelessContext, private ObjectMailbox::Owner {
 public:
  Object(ActorPool& pool, const ActorType& type, const UserCode& code)
      : StatelessContext(pool.host_, type.provided, type.extensions),
        pool_(pool),
        type_(type),
        id_{type.id, ""},
        origin_(kj::refcounted<OfObject>(*this)),
        mailbox_(pool.host_, "the pool " + type.name, Origin(), *this, &pool.slice_, code) {}
  // The last call is to blame for the destructor, too. Its answer may not have left yet, and no
  // other node must run it again.
  ~Object() noexcept(false) {
    origin_->Detach();
    code_.Destroy([this] { mailbox_.Drop(); });
  }
  bool MayEnd(absl::Time now) const {
    return !pool_.quarantine_.Holds(now, {type_.id, PoolKey()}, code_.occasion().place);
  }

  bool free() const { return !mailbox_.busy() && !spent_; }
  // Returns true after a call that has failed, or has called Deactivate().
  bool spent() const { return !mailbox_.busy() && spent_; }
  absl::Time idle_since() const { return idle_since_; }

  void Begin(kj::Own<InboundCall> call) {
    const bool is_first = !std::exchange(code_, pool_.CodeFor(type_, *call));
    const UserCode::Scope scope(code_);
    mailbox_.Deliver(kj::mv(call));
    if (!is_first) return;
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([this] { Open(); })) OnError(nullptr, *e);
  }

  // Returns true if the call has run for longer than the turn_limit of the type. The object must
  // then be destroyed: it probably waits for something that never comes.
  bool IsOverLimit(absl::Time now) const {
    return now >= mailbox_.begun() + type_.options.turn_limit;
  }

  // A one-way call that needs more time than any attempt has must fail before its sender gives up,
  // or it would run again and again.
  bool IsToldAndTooLong(const InboundCall& call, absl::Time now) const {
    constexpr absl::Duration kAnswerTakes = absl::Seconds(5);
    return ToldCall(call.header().id) != nullptr && now + kAnswerTakes >= call.deadline() &&
           now >= mailbox_.begun();
  }

  void AnswerIfLate(absl::Time now) {
    InboundCall* call = mailbox_.oldest();
    if (call == nullptr || call->answered()) return;
    const bool over_limit = IsOverLimit(now), too_long = IsToldAndTooLong(*call, now);
    if (call->deadline() > now && !over_limit && !too_long) return;
    const CallHeader& header = call->header();
    const std::string what =
        absl::StrCat(type_.methods.at({header.interface_id, header.method_id}).name,
                     " of the pool ", type_.name);
    if (over_limit) {
      call->Finish(Failed(
          absl::StrCat(
              what, " has not ended within ", absl::FormatDuration(type_.options.turn_limit),
              ", the turn_limit of its type: check what it waits for, or set a larger turn_limit"),
          ErrorCode::kTurnLimit));
    } else if (too_long) {
      call->Finish(Failed(what + " is still running at its deadline: divide the work"));
    } else if (mailbox_.begun() == absl::InfiniteFuture()) {
      call->Finish(
          Overloaded(what + " did not begin before its deadline, because its worker was too busy",
                     ErrorCode::kBusy));
    } else {
      call->Finish(Overloaded(what + " is still running at its deadline"));
    }
  }

 private:
  // Sends the calls that one object of the pool makes. Refs may keep this CallOrigin alive after
  // that object is gone.
  class OfObject final : public CallOrigin {
   public:
    explicit OfObject(Object& object) : object_(&object) {}
    void Detach() { object_ = nullptr; }
    kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                              Payload params, const SendOptions& options) override {
      if (object_ == nullptr || !object_->mailbox_.busy()) {
        return Failed(
            "an actor of a pool made a call outside of its methods: wait for it in the method");
      }
      auto& pool = object_->pool_;
      CallHeader header{.actor = target, .interface_id = interface_id, .method_id = method_id};
      auto deadline = pool.host_.clock().Now() + std::min(options.TimeLimit(), kDeadlineMax);
      if (const InboundCall* call = object_->mailbox_.oldest()) {
        // `chain` lists the actors that wait for the call that this object runs. They now also wait
        // for the new call that the object makes, so the new call gets the same list.
        header.chain = call->header().chain;
        header.metadata = call->header().metadata;
        deadline = std::min(deadline, call->deadline());
      }
      header.metadata = header.metadata.And(options.metadata);
      header.by_actor = true;
      return pool.caller_.Call(std::move(header), std::move(params), deadline);
    }

   private:
    Object* object_;
  };

  // The first call is to blame for what the new object does, because its caller can give up.
  void Open() {
    auto object = type_.make();
    object->Attach(*this);
    mailbox_.RunFirst([this] {
      return RunAs(code_, [this] { return mailbox_.object().OnActivate().AsPromise(); });
    });
    mailbox_.Open(kj::mv(object));
  }

  // An error may have left the object in any state, so the next call gets a new object.
  const ActorType* type() const override { return &type_; }
  void OnError(const InboundCall*, const kj::Exception& error) override {
    spent_ = true;
    mailbox_.End(error);
    OnIdle();
  }

  void OnIdle() override {
    idle_since_ = pool_.host_.clock().Now();
    // OnDone() may destroy this object, and with it the promise that is just ending.
    pool_.tasks_.add(kj::evalLater([&pool = pool_, &type = type_] { pool.OnDone(type); }));
  }

  kj::Exception Refusal(std::string_view asked) const override {
    return Failed(absl::StrCat("an actor of the pool ", type_.name, " called ", std::string(asked),
                               ": actors of a pool have no state and no key. Call an actor by Get<",
                               type_.name,
                               ">(key) instead, or let the caller of the pool do this"));
  }

  // Implements ActorContext.
  const ActorId& id() const override { return id_; }
  CallMetadata Metadata() const override {
    const InboundCall* call = mailbox_.running();
    return call == nullptr ? CallMetadata() : MetadataForMethod(call->header().metadata, call);
  }
  void Deactivate() override { spent_ = true; }
  kj::Own<CallOrigin> Origin() override { return kj::addRef(*origin_); }
  ActorTimer AddTimer(TimerOptions, ActorTimer::Work) override { Refuse("StartTimer()"); }
  ParentSide& AsParent() override { Refuse("ChildObjects()"); }

  ActorPool& pool_;
  const ActorType& type_;
  const ActorId id_;  // The key is empty.
  kj::Own<OfObject> origin_;
  UserCode code_;  // Of the last call.
  bool spent_ = false;
  absl::Time idle_since_;
  ObjectMailbox mailbox_;
};

std::shared_ptr<WorkerExtension> Pools::StartWorker(const WorkerParts& worker) const {
  return std::make_shared<ActorPool>(worker);
}

ActorPool::ActorPool(const WorkerParts& worker)
    : host_(worker.self.host),
      registry_(worker.self.registry),
      slice_(worker.slice),
      quarantine_(worker.self.quarantine),
      suspects_(worker.self.suspects),
      node_(worker.self.introduction.node),
      caller_(worker.router, Router::Caller::Of::kMany),
      tasks_(host_.log(), "a pool's bookkeeping failed") {}

ActorPool::~ActorPool() noexcept(false) { types_.clear(); }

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
  if (!suspects_.empty() && suspects_.Admit(host_.clock().Now(), code).has_value())
    return call->Finish(Moved{0, kHeldForRepair});
  if (!type.interceptors->empty()) {
    if (auto refusal = Intercept(*call, type, code, node_))
      return call->Finish(*std::move(refusal));
  }
  auto& of_type = types_[type.id];
  if (of_type.waiting.size() >= kPoolWaitingMax) {
    return call->Finish(
        Overloaded(absl::StrCat("the pool of ", type.name, " is full: all ", of_type.objects.size(),
                                " of its actors here are busy, and ", kPoolWaitingMax,
                                " calls wait; call again later, or give it a larger pool_size"),
                   ErrorCode::kBusy));
  }
  of_type.waiting.push_back(kj::mv(call));
  Run(of_type);
}

void ActorPool::Run(OfType& of_type) {
  while (!of_type.waiting.empty()) {
    auto& objects = of_type.objects;
    const ActorType& type = *registry_.Find(of_type.waiting.front()->header().actor.type);
    auto free = std::find_if(objects.begin(), objects.end(),
                             [](const kj::Own<Object>& object) { return object->free(); });
    if (free == objects.end() && objects.size() >= type.options.pool_size) return;
    auto call = kj::mv(of_type.waiting.front());
    of_type.waiting.pop_front();
    if (ToldCall(call->header().id) != nullptr &&
        call->deadline() - host_.clock().Now() < kDeadlineMax / 2) {
      // It comes again with all of its time.
      call->Finish(
          Overloaded(absl::StrCat("the pool of ", type.name, " is too busy"), ErrorCode::kBusy));
      continue;
    }
    if (free == objects.end())
      free = objects.insert(objects.end(), kj::heap<Object>(*this, type, of_type.code));
    (*free)->Begin(kj::mv(call));
  }
}

void ActorPool::OnDone(const ActorType& type) {
  auto& of_type = types_.at(type.id);
  std::erase_if(of_type.objects, [](const kj::Own<Object>& object) { return object->spent(); });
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
                       before - 1, " others; call again later, or give it a larger pool_size"),
          ErrorCode::kBusy));
    }
    // A caller may make its next call as soon as it has its answer, which adds an object.
    for (size_t i = 0; i < of_type.objects.size(); ++i) of_type.objects[i]->AnswerIfLate(now);
    std::erase_if(of_type.objects,
                  [now](const kj::Own<Object>& object) { return object->IsOverLimit(now); });
    Run(of_type);
    if (type.idle_timeout == absl::ZeroDuration()) continue;
    std::erase_if(of_type.objects, [&](const kj::Own<Object>& object) {
      return object->free() && now >= object->idle_since() + type.idle_timeout &&
             object->MayEnd(now);
    });
  }
}

void ActorPool::AddStatus(WorkerStatus& status) const {
  status.activations += objects();
  LongestWait& longest = status.longest_wait;
  for (const auto& [id, of_type] : types_) {
    if (of_type.waiting.empty()) continue;
    const absl::Duration time = host_.clock().Now() - of_type.waiting.front()->arrived();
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
