// CallOrigins: sends the calls that an actor makes, each in the first way that fits.
//   a told call                    as a letter, if the turn stays (docs/channels.md C2)
//   to a free actor of this shard  directly, as a C++ call (C12)
//   a change, made by a turn       as a letter, by Journals (C9)
//   most reads, and all others     as a client's call, by the Router (C7)
//
// Used on one event loop only. An actor calls other actors by refs. Each ref holds the CallOrigin
// that sends its calls. A ref may outlive the activation: after Detach(), calls by the ref fail
// with DISCONNECTED.
#pragma once

#include <memory>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/call_scope.h"
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/outside_request.h"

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
  // Resolves when the running turn may send something out of the cluster.
  // Before that, all in-sync copies must have the changes of the actor's earlier turns (P6.6), and
  // must know that this turn has begun (P6.21), and what it has heard (C14).
  kj::Promise<void> SafeToCall();
  // Ends as `wait` does. A repeated run waits again, and hears the end in the same order (C15).
  // `sleep` is set if it waits only for that time.
  kj::Promise<void> InOrder(kj::Promise<void> wait, std::optional<absl::Duration> sleep);
  // See ActorContext::Request().
  kj::Promise<Payload> Request(const OutsideRequest& request,
                               kj::FunctionParam<kj::Promise<Payload>()> send);
  // See ActorContext::BeginScope().
  kj::Own<CallScope> BeginScope(std::string_view called);

  // Makes a call to another actor on behalf of a $readOnly method or of one of this actor's helper
  // objects (children.h). These callers run outside the turns that may change the actor. The call
  // gets an id like that of a client's call, so the callee does not learn which actor made it.
  kj::Promise<Payload> CallWithoutTurn(CallHeader header, Payload params, absl::Time deadline);

  // Returns true if a turn has an open call to `callee`. May rarely err towards true.
  bool Awaits(const ActorId& callee) const {
    return self_.shard.journals().Waits(self_.id, callee) || reads_.contains(callee);
  }

  void Detach();

 private:
  class TurnOrigin;
  class ToldOrigin;
  class TurnScope;

  static bool IsDetached(CallOrigin& of_turns);  // If true, the CallOrigins may be gone.
  static kj::Exception Deactivated();
  absl::Time DeadlineOf(const CallOptions& options, absl::Time now, const InboundCall* read) const;
  void TryLocal(CallHeader& header);
  kj::Promise<Payload> Send(Ask&& ask, const CallOptions& options);
  kj::Promise<Payload> Route(Ask&& ask);
  kj::Promise<Payload> Post(Ask&& ask);
  void EndRead(const ActorId& callee);
  Id128 TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                 const CallOptions& options);
  bool MayRunAgain() const;
  std::optional<Id128> RunOfTurn() {
    return MayRunAgain() ? std::optional(kept_.Frame().inbound) : std::nullopt;
  }
  Ask AskOf(CallHeader&& header, Payload params, absl::Time deadline, Id128 step,
            const CallOptions& options);

  // ---- call_origins_queries.cc
  bool KeepsQueries() const;
  bool KeepsQueriesOf(Id128 run, uint64_t turn) const;
  bool KeepsOtherWaits() const;
  void NoteBegun();
  kj::Promise<Payload> Query(StepKey key, kj::FunctionParam<kj::Promise<Payload>()> call,
                             QueryKind kind = {});
  Task<Payload> Hear(StepKey key, QueryKind kind, uint64_t turn, kj::Promise<Payload>&& query);
  Task<Payload> HearAgain(StepKey key, QueryKind kind, uint64_t turn, Journals::Recalled known,
                          kj::Promise<Payload> query);

  // ---- call_origins_direct.cc
  struct Nearby {
    Activation& callee;
    uint64_t interface_id;
    uint16_t method_id;
    const Payload& params;
    const CallOptions& options;
    const InboundCall* read = nullptr;  // Whose method calls, if no turn does.
    absl::Time now = {}, deadline = {};
    const MethodInfo* method = nullptr;
    const CallMetadata* metadata = nullptr;

    LazyChecksum checksum() const { return {interface_id, method_id, params}; }
    DirectCall As(Caller caller, uint64_t hash,
                  absl::FunctionRef<kj::Own<InboundCall>()> make) const {
      const UserCode::Occasion occasion{method->name.c_str(), hash, caller};
      return {now, interface_id, method_id, *method, params, occasion, make, deadline, *metadata};
    }
  };
  bool CallDirectly(Nearby call, StartedCall& out);
  void ReadDirectly(const Nearby& call, StartedCall& out);
  void QueryDirectly(const Nearby& call, StartedCall& out);
  void ChangeDirectly(const Nearby& call, StartedCall& out);

  ActorSelf& self_;
  KeptState& kept_;
  kj::Own<TurnOrigin> of_turns_;
  kj::Own<CallOrigin> told_;
  // The open reads of turns, by their callee, and the letters that must not overtake them.
  struct Reads {
    size_t open = 0;
    std::vector<std::pair<Ask, kj::Own<kj::PromiseFulfiller<kj::Promise<Payload>>>>> behind;
  };
  RecycledMap<ActorId, Reads> reads_;
};

}  // namespace troupe
