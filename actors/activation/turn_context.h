// TurnContext: the functions of the framework that an actor's methods can call (ActorContext), and
// those that the actor's children need from their parent (ParentSide).
//
// Used on one event loop only. Most functions may only be called in a turn that may change the
// actor. Outside of such a turn, they throw FAILED.
#pragma once

#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/actor_timers.h"
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/parent_side.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/module_context.h"

namespace troupe {

class TurnContext final : public ModuleContext, private ParentSide {
 public:
  TurnContext(ActorSelf& self, KeptState& kept, CallOrigins& origins, ActorTimers& timers)
      : self_(self), kept_(kept), origins_(origins), timers_(timers) {}

  void Close() { closed_ = true; }  // Called when the activation is destroyed.

 private:
  // Implements ActorContext.
  const ActorId& id() const override { return self_.id; }
  CallMetadata Metadata() const override { return self_.turns.MetadataOfCall(); }
  const Log& log() const override;
  absl::Time Now() const override { return origins_.Now(); }
  uint64_t Random() const override { return origins_.Random(); }
  std::string KeyBeside(std::string_view name) const override;
  kj::Own<CallOrigin> Origin() override { return origins_.OfTurns(); }
  kj::Own<CallOrigin> OneWayOrigin() override { return origins_.Told(); }
  kj::Own<CallScope> BeginScope(std::string_view called) override {
    return origins_.BeginScope(called);
  }
  Task<void> Sleep(absl::Duration duration) const override { return origins_.Sleep(duration); }
  kj::Promise<void> RunElsewhere(kj::Function<void()> work,
                                 std::shared_ptr<std::string> result) override {
    return origins_.Offload(kj::mv(work), std::move(result));
  }
  std::optional<Id128> TakeEffectId(const std::string& target) override;
  Effect BeginEffect(std::string_view called) override;
  kj::Promise<Payload> Request(const OutsideRequest& request, SendRequest send) override {
    return origins_.Request(request, kj::mv(send));
  }
  NodeParts node() override;
  void* FindProvided(ProvidedType type) const override { return self_.type.provided->Find(type); }
  ActorTimer AddTimer(TimerOptions options, ActorTimer::Work work) override;
  void Deactivate() override;
  void Erase() override;
  ParentSide& AsParent() override { return *this; }
  ActorAccess& Access(std::string_view called) override;

  // Implements ParentSide.
  Host& host() override { return self_.host; }
  TurnSlice& slice() override { return self_.worker.slice(); }
  std::shared_ptr<const Provided> provided() const override { return self_.type.provided; }
  std::string ParentName() const override { return self_.Name(); }
  UserCode ChildCode() const override { return self_.CodeFor(place::kChild); }
  Within CallsWithin() const override;
  void RunLater(kj::Function<void()> work) override;
  kj::Promise<Payload> CallOut(CallHeader header, Payload params, absl::Time deadline) override;

  ActorSelf& self_;
  KeptState& kept_;
  CallOrigins& origins_;
  ActorTimers& timers_;
  bool closed_ = false;
  // The log for the turn with the number `log_turn_`. Null until the actor uses its log.
  mutable std::unique_ptr<Log> log_;
  mutable uint64_t log_turn_ = 0;
};

}  // namespace troupe
