// CallOrigins: sends the calls that an actor makes, each in the first way that fits.
//   a one-way call                   as a letter, if the turn succeeds (docs/channels.md C2)
//   to a free actor of this shard    directly, to its Activation (C12)
//   a change, made by a run          as a letter, by the run's Journal (C9)
//   most reads, and all others       as a client's call, by the Router (C7)
// It also records a run's sleeps, HTTP requests, offloads, times and random numbers in the journal,
// so that a replay sees the same.
//
// Used on one event loop only. An actor calls other actors by refs. Each ref holds the CallOrigin
// that sends its calls. A ref may outlive the activation: after Detach(), calls by the ref fail
// with DISCONNECTED.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/call_scope.h"
#include "troupe/actors/module_context.h"
#include "troupe/runtime/task.h"

namespace troupe {

class CallOrigins {
 public:
  CallOrigins(ActorSelf& self, KeptState& kept);
  ~CallOrigins() noexcept(false);
  KJ_DISALLOW_COPY(CallOrigins);

  // Returns the CallOrigin for the refs that the methods of the actor use. Each call belongs to the
  // turn that is running when the call is made.
  kj::Own<CallOrigin> OfTurns();
  // Returns the CallOrigin for Tell(), which adds the calls to the turn instead of sending them.
  kj::Own<CallOrigin> Told() { return kj::addRef(*told_); }
  // Makes a call to another actor on behalf of a $readOnly method or of one of this actor's helper
  // objects (child_objects.h). These callers run outside the turns that may change the actor. The
  // call gets an id like that of a client's call, so the callee does not learn which actor made it.
  kj::Promise<Payload> CallWithoutTurn(CallHeader header, Payload params, absl::Time deadline);
  void Detach();

  // ---- See the functions of ActorContext. In a run, each is a step of its journal.
  kj::Own<CallScope> BeginScope(std::string_view called);
  kj::Promise<Payload> Request(const OutsideRequest& request, SendRequest send);
  kj::Promise<void> Sleep(absl::Duration duration);
  kj::Promise<void> Offload(kj::Function<void()> work, std::shared_ptr<std::string> result);
  absl::Time Now();
  uint64_t Random();

 private:
  class TurnOrigin;
  class OneWayOrigin;
  class TurnScope;

  static kj::Exception Deactivated();
  // Returns true if the running turn is a run, whose steps go into a journal.
  bool records() const { return kept_.in_run() && !self_.stopped; }
  // Makes the journal if necessary. Requires records().
  Journal& JournalOfRun() { return kept_.turn->journal ? *kept_.turn->journal : BeginJournal(); }
  Journal& BeginJournal();
  StepKey TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                   const Payload& params, const SendOptions& options);
  bool IsRefusedForLoad();
  absl::Time DeadlineOf(const SendOptions& options, absl::Time now, const InboundCall* read) const;
  CallChain ChainOfRead(const InboundCall* read) const;
  CallHeader HeaderOfTurn(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                          Id128 step, const SendOptions& options);
  void TryLocal(CallHeader& header);

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options);
  kj::Promise<Payload> CallByLetter(StepKey&& key, CallHeader&& header, Payload params,
                                    const SendOptions& options, bool is_effect);
  kj::Promise<Payload> ReadInRun(StepKey&& key, CallHeader&& header, Payload params,
                                 const SendOptions& options,
                                 kj::Maybe<kj::Promise<Payload>> begun = nullptr);
  kj::Promise<Payload> CallOutsideOfShards(StepKey&& key, CallHeader&& header, Payload params,
                                           const SendOptions& options);
  kj::Promise<Payload> Route(CallHeader header, Payload params, absl::Time deadline);

  // A call to an actor that is active in the same shard, and so may become a direct call.
  struct Nearby {
    Activation& callee;
    uint64_t interface_id;
    uint16_t method_id;
    const Payload& params;
    const SendOptions& options;
    // CallDirectly() sets the rest.
    const InboundCall* read = nullptr;  // The call of the $readOnly method that is calling, if any.
    absl::Time now = {}, deadline = {};
    const MethodInfo* method = nullptr;
  };
  bool CallDirectly(Nearby call, StartedCall& out);
  std::optional<Payload> Deliver(const Nearby& nearby, kj::Own<InboundCall> call,
                                 InboundCall::Keeper keep);
  void ReadDirectly(const Nearby& call, const CallMetadata& metadata, StartedCall& out);
  void RecordDirectRead(const Nearby& call, StartedCall& out);
  void ChangeDirectly(const Nearby& call, StartedCall& out);

  ActorSelf& self_;
  KeptState& kept_;
  kj::Own<TurnOrigin> of_turns_;
  kj::Own<CallOrigin> told_;
};

}  // namespace troupe
