// LocalShard: takes the calls for a shard, and passes them to their actors.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/deep_part.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/shard/local_shard.h"
#include "troupe/actors/shard/shard_repair.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// How many calls may wait while the shard moves. Further calls go back to their callers, which send
// them again.
constexpr size_t kParkedMax = 4096;

bool IsOfRestore(const CallHeader& header) {
  return header.interface_id == kActivationInterface &&
         (header.method_id == kExportMethod || header.method_id == kImportMethod);
}

bool IsForExtension(const CallHeader& header) {
  return IsOfRestore(header) || header.method_id == kTraceMethod || header.method_id == kScanMethod;
}

bool IsForActivation(const CallHeader& header) {
  if (header.interface_id != kActivationInterface) return false;
  return TableOf(header) != 0 || header.method_id == kUnsuspendMethod ||
         header.method_id == kStateMethod || header.method_id == kWaitersMethod ||
         header.method_id == kRepairMethod || IsWait(header) || IsForExtension(header);
}

// Returns true if a method on a node that is shutting down (draining) is waiting for this call.
// Delaying the call would delay the shutdown, because that method's shard cannot move to another
// node until the method ends (P3.14).
bool DelaysDrain(const CallHeader& header, const ClusterState& map) {
  return std::ranges::any_of(header.chain, [&map](const ChainLink& link) {
    const NodeEntry* node = map.FindBoot(map.shards[ShardOf(link.actor, map)].primary);
    return node != nullptr && node->state == NodeState::kDraining;
  });
}

ClientCalls::Effect EffectOf(const InboundCall& call) {
  using enum ClientCalls::Effect;
  if (call.method == nullptr) return HasFlag(call.header(), kRecorded) ? kOnce : kNone;
  if (call.header().claim != nullptr) return kOnce;
  return call.method->read_only ? kNone : kOnce;
}

}  // namespace

bool LocalShard::IsReadOnly(const CallHeader& header) const {
  const ActorType* type = registry_.Find(header.actor.type);
  if (type == nullptr) return false;
  const MethodInfo* method = type->FindMethod(header.interface_id, header.method_id);
  return method != nullptr && method->read_only;
}

Activation* LocalShard::FindForDirectCall(ActorView actor) {
  Activation* const activation = admitting_ ? activations_.Find(actor) : nullptr;
  return activation == nullptr || owner_.TracerOf(activation->id()) ? nullptr : activation;
}

bool LocalShard::AdmitsDirectCall(absl::Time now, const MethodInfo& method) {
  if (method.read_only) return replica_.StartLocalRead(now);
  return AdmitsLetters(LaneKind::kAwaited) && !channels().has_waiting_asks();
}

bool LocalShard::Has(const ActorId& actor) const {
  if (activations_.Find(actor) != nullptr) return true;
  if (IsObserverKey(actor.key) || IsPoolKey(actor.key) || IsChildKey(actor.key)) return false;
  return ShardOf(actor, owner_.map()) == shard_;
}

// Returns false, and answers the call, if this node lacks its type or its method.
bool LocalShard::FindMethod(InboundCall& call, const ActorType* type) const {
  const CallHeader& header = call.header();
  const auto refuse = [&](auto why) {
    call.Finish(RefusalOf(header.patience, Unimplemented(why)));
  };
  if (type == nullptr && IsRetired(owner_.map(), header.actor.type)) {
    // FAILED is final, so a one-way call does not wait for a host.
    call.Finish(Failed(WhyNotHosted(header.actor, owner_.node(), owner_.map())));
  } else if (type == nullptr) {
    refuse(WhyNotHosted(header.actor, owner_.node(), owner_.map()));
  } else if (const MethodInfo* method = type->FindMethod(header.interface_id, header.method_id)) {
    call.method = method;
    if (header.only_reads && !method->read_only) {
      const auto caller =
          header.chain.empty() ? "an actor" : owner_.NameOf(header.chain.back().actor);
      call.Finish(Failed(absl::StrCat(caller, " has called ", method->name, " on ",
                                      owner_.NameOf(header.actor), kWhereNoEffectIsAllowed)));
    }
  } else if (!IsForActivation(header)) {
    refuse(absl::StrCat("actor type ", type->name, " has no interface ",
                        absl::Hex(header.interface_id), " with a method ", header.method_id,
                        "; is its schema older here?"));
  }
  return !call.answered();
}

// A shard that moves goes on for as long as its methods may wait for calls and answers (P3.14).
bool LocalShard::AdmitsLetters(LaneKind kind) const {
  if (!takes_calls()) return false;
  if (admitting_) return replica_.Admit(CallKind::kMutating).ok();
  return kind == LaneKind::kAwaited && replica_.Admit(CallKind::kAwaited).ok() &&
         activations_.AnyRunning();
}

bool LocalShard::DeliverLetter(kj::Own<InboundCall>& call) {
  const ActorId& actor = call->header().actor;
  Activation* const active = activations_.Find(actor);
  const ActorType* type = active != nullptr ? &active->type() : registry_.Find(actor.type);
  const bool known = type != nullptr || owner_.map().FindType(actor.type) != nullptr;
  if (known && active == nullptr && ShardOf(actor, owner_.map()) != shard_) return false;
  const absl::Time now = host_.clock().Now();
  owner_.Measure(*call, now);
  if (HasFlag(call->header(), kWraps)) call = Unwrap(kj::mv(call));
  if (call.get() == nullptr || !FindMethod(*call, type)) return true;
  if (rights_.authorizer() != nullptr && Forbids(call)) return true;
  if (!admitting_ && !HoldsUpAMove(*call)) {
    SendBack(*call, absl::StrCat("shard ", shard_, " is moving"));
  } else if (active != nullptr && cold_.loading() == 0) {
    Give(now, kj::mv(call), *active);
  } else {
    Give(now, kj::mv(call), *type);
  }
  return true;
}

void LocalShard::Deliver(kj::Own<InboundCall> call) {
  if (const Epoch local = call->header().local_epoch; local != 0 && local != epoch()) {
    return call->Finish(Disconnected("the calling actor has been deactivated"));
  }
  if (HasFlag(call->header(), kWraps)) call = Unwrap(kj::mv(call));
  if (call.get() == nullptr) return;
  const auto& header = call->header();
  const auto* type = registry_.Find(header.actor.type);
  if (rights_.authorizer() != nullptr && Forbids(call)) return;
  if (!FindMethod(*call, type)) return;
  // While the shard moves to another node, new calls wait in parked_. The exception is a call that
  // a running method is waiting for: no shard can move until its methods have ended. During a
  // restore, all calls wait.
  const bool waits = (!admitting_ || parked_.emptying) && !HoldsUpAMove(*call);
  const bool parks = closed() ? !IsOfRestore(header) : waits || starting_;
  if (replica_.serving() && parks) {
    if (parked_.calls.empty()) parked_.since = host_.clock().Now();
    if (parked_.calls.size() < kParkedMax) return parked_.calls.push_back(kj::mv(call));
    return SendBack(*call, closed() ? WhyClosed() : absl::StrCat("shard ", shard_, " is moving"));
  }
  Take(kj::mv(call), *type);
}

// Returns true, and answers the call, if its caller lacks the right.
bool LocalShard::Forbids(kj::Own<InboundCall>& call) {
  CallHeader& header = call->ChangeHeader();
  auto refusal = rights_.Admit(header, owner_.map());
  if (!refusal) return false;
  // Whether the call would now go to ClientCalls, and not wait or be sent back.
  const bool counts = !IsLetter(header.id) && IsOrdered(header) && takes_calls() && admitting_ &&
                      parked_.calls.empty() && replica_.Admit(CallKind::kReadOnly).ok();
  counts ? channels().clients().Refuse(kj::mv(call), *std::move(refusal))
         : call->Finish(*std::move(refusal));
  return true;
}

// Returns the call that a module has wrapped in `call`. Returns null if the call is answered.
kj::Own<InboundCall> LocalShard::Unwrap(kj::Own<InboundCall> call) {
  const Module* module = registry_.ModuleOf(TableOf(call->header()));
  if (module == nullptr) return call;  // The activation says that the module is missing.
  std::string why_later;
  call = module->Unwrap(kj::mv(call), owner_.map(), why_later);
  if (why_later.empty()) return call;
  SendBack(*call, std::move(why_later));
  return {};
}

// Runs the calls that have waited while the shard moved, in their order of arrival. Calls that
// arrive meanwhile run after the waiting ones. (A caller on this worker may send its next call as
// soon as it gets an answer.)
void LocalShard::Unpark() {
  if (std::exchange(parked_.emptying, true)) return;
  KJ_DEFER(parked_.emptying = false);
  while (admitting_ && takes_calls() && !parked_.calls.empty()) {
    auto call = kj::mv(parked_.calls.front());
    parked_.calls.pop_front();
    const ActorType& type = *registry_.Find(call->header().actor.type);
    Take(kj::mv(call), type);
  }
}

// Passes a call to its actor, if the replica admits it. The actor's type must have the method of
// the call.
void LocalShard::Take(kj::Own<InboundCall> call, const ActorType& type) {
  const auto& header = call->header();
  const bool to_actor = header.interface_id != kActivationInterface;
  if (call->method == nullptr) FindMethod(*call, &type);  // A cut turn has passed no Deliver().
  const bool read_only = to_actor ? header.claim == nullptr && call->method->read_only
                                  : header.method_id == kScanMethod ||
                                        header.method_id == kExportMethod ||
                                        header.method_id == kWaitersMethod || IsWait(header);
  const bool awaited = !admitting_ && HoldsUpAMove(*call);
  const auto kind = awaited     ? CallKind::kAwaited
                    : read_only ? CallKind::kReadOnly
                                : CallKind::kMutating;
  if (auto admitted = replica_.Admit(kind); !admitted.ok()) {
    return SendBack(*call, std::string(admitted.message()));
  }
  if (IsOrdered(header)) {
    if (!channels().clients().Admit(call, EffectOf(*call))) return;
    return Give(host_.clock().Recent(), kj::mv(call), type);
  }
  if (header.method_id == kUnsuspendMethod) return Unsuspend(kj::mv(call));
  if (header.method_id == kWaitersMethod) {
    Activation* const asked = activations_.Find(header.actor);
    return call->Finish(asked != nullptr ? asked->AnswerWaiters(call->params()) : EmptyResults());
  }
  if (header.method_id == kRepairMethod) {
    return FailIfMalformed(call, [&] {
      Payload results = AnswerRepair(*this, owner_.map(), host_.clock().Now(), call->params());
      AnswerWhenSafe(kj::mv(call), std::move(results));
    });
  }
  if (IsWait(header)) {
    if (auto* part = static_cast<WaitingPart*>(PartOf(kWaitTable))) return part->Take(kj::mv(call));
    return call->Finish(LacksModule(owner_.node(), "topics", "troupe::Topics"));
  }
  if (IsForExtension(header)) return GiveToExtension(kj::mv(call));
  const ActorId actor = header.actor;
  Activate(actor, [call = kj::mv(call)](Activation& callee) mutable {
    callee.DeliverAskState(kj::mv(call));
  });
}

// Returns true if a running method of an actor waits for the answer of `call`. Usually only methods
// of actors in this shard count. Shortly after a move has begun, actors in other shards count, too,
// because these shards may also be moving, and two moving shards must not wait for each other.
bool LocalShard::Awaited(const InboundCall& call) const {
  const CallHeader& header = call.header();
  const bool yields = !admitting_ && host_.clock().Now() < parked_.yields_until;
  if (yields && (!header.chain.empty() || header.by_actor)) return true;
  return std::ranges::any_of(header.chain, [this](const ChainLink& link) {
    auto* activation = activations_.Find(link.actor);
    return activation != nullptr && activation->Waits(link);
  });
}

// Returns true if this shard, or a shard of a draining node, cannot move until `call` is answered.
bool LocalShard::HoldsUpAMove(const InboundCall& call) const {
  return Awaited(call) || DelaysDrain(call.header(), owner_.map());
}

bool LocalShard::TurnsNeed(const Mailbox& mailbox) const {
  // Calls from $readOnly methods, pools and children (`by_actor`) do not always list the methods
  // that wait for their answer. So assume that a running method waits for such a call.
  const auto awaited = [this](const InboundCall& call) {
    return call.header().by_actor || HoldsUpAMove(call);
  };
  return mailbox.Contains(awaited) && activations_.AnyRunning();
}

void LocalShard::Give(absl::Time now, kj::Own<InboundCall> call, const ActorType& type) {
  const ActorId& actor = call->header().actor;
  if (IsAtHand(actor)) {
    Activation& callee = Activate(actor, type);
    return Give(now, kj::mv(call), callee);
  }
  const ActorId cold = actor;
  const bool wakes = IsToldLetter(call->header().id) && !cold_.IsLoading(cold);
  auto give = [this, call = kj::mv(call)](Activation& callee) mutable {
    Give(host_.clock().Now(), kj::mv(call), callee);
  };
  wakes ? BeginWake(cold, OpenWakes::kLetter, kj::mv(give)) : Activate(cold, kj::mv(give));
}

void LocalShard::Give(absl::Time now, kj::Own<InboundCall> call, Activation& callee) {
  if (auto* tracer = owner_.TracerOf(call->header().actor)) tracer->Trace(call);
  if (!callee.Deliver(now, call)) SendBack(*call, kHeldForRepair);
}

void LocalShard::GiveToExtension(kj::Own<InboundCall> call) {
  for (const auto& extension : owner_.extensions()) {
    extension->OnShardCall(*this, call);
    if (call.get() == nullptr) return;
  }
  call->Finish(call->header().method_id == kScanMethod
                   ? LacksModule(owner_.node(), "queries", "troupe::Queries")
                   : LacksModule(owner_.node(), "backups and traces", "troupe::Ops"));
}

void LocalShard::AnswerRead(kj::Own<InboundCall> call, Payload results, Version newest) {
  const ReadTicket ticket = StartRead();
  Hold({replica_.BatchOf(newest), ticket.confirmation},
       [call = kj::mv(call), results = std::move(results)](bool ok) mutable {
         if (ok) call->Finish(std::move(results));
       });
}

void LocalShard::SendBack(InboundCall& call, std::string why) {
  call.Finish(Moved{owner_.map().version, std::move(why)});
}

// The bugs are forgiven only when the erasure is safe, or the state that caused them could run
// again.
void LocalShard::OnErased(const ActorId& actor) {
  activations_.SetSuspended(actor, false);
  const auto commands = owner_.quarantine().Resume(actor);
  if (!commands || owner_.quarantine().WhyNotResume(host_.clock().Now(), actor)) return;
  Hold({next_batch.number}, [this, commands](bool ok) {
    if (!ok) return;
    for (const Forgive& command : *commands) owner_.Propose(command);
  });
}

void LocalShard::Unsuspend(kj::Own<InboundCall> call) {
  if (auto why = owner_.quarantine().WhyNotResume(host_.clock().Now(), call->header().actor))
    return call->Finish(kj::mv(*why));
  // The caller sends the call again until the map shows that the actor's bugs are forgiven.
  const auto commands = owner_.quarantine().Resume(call->header().actor);
  if (commands && !commands->empty()) {
    for (const Forgive& command : *commands) owner_.Propose(command);
    return SendBack(*call, "the voters have not agreed yet");
  }
  auto* activation = activations_.Find(call->header().actor);
  const auto done = activation != nullptr
                        ? activation->Unsuspend()
                        : absl::FailedPreconditionError("the actor is not suspended");
  if (!done.ok() && !commands) return call->Finish(Failed(std::string(done.message())));
  call->Finish(EmptyResults());
}

}  // namespace troupe
