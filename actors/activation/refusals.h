// ActorRefusals: the reasons for which an active actor does not take a call.
//
// A check returns its refusal, which is an error or Moved, and Activation::Deliver() answers the
// call with it. A new reason is one more check here, and one more line in Check(), or in
// CheckRoom() if it is a limit that a retry may find room under.
//
// These checks run when a call arrives, and not again when its turn comes. A limit on what a turn
// may save belongs in turn_memory.h. docs/architecture.md lists the checks that come before the
// actor is loaded.
//
// Lives on the stack of the activation's event loop.
#pragma once

#include <cstddef>
#include <optional>

#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/failures.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/activation/run_monitor.h"

namespace troupe {

// How many calls of clients may wait at one actor. Further ones fail with OVERLOADED, so that the
// clients slow down.
inline constexpr size_t kMailboxMax = 1024;
// How many calls may wait at one actor before calls of other actors are refused, too. This limit is
// higher than kMailboxMax, because a calling actor already slows down while it waits for the
// answer, and an error would leave its work half done.
inline constexpr size_t kMailboxOfActorsMax = 1 << 16;

using CallRefusal = std::optional<CallOutcome>;

// Refuses a call that is about to run, but has waited for too long.
CallRefusal CheckTimeLeft(const ActorSelf& self, InboundCall& call, absl::Time now);

class ActorRefusals {
 public:
  struct Of {
    ActorSelf& self;
    const KeptState& kept;
    const Mailbox& mailbox;
    const Failures& failures;
    const RunMonitor& monitor;
    bool pausing;  // It waits for a time slice.
  };
  explicit ActorRefusals(Of actor) : actor_(actor), self_(actor.self) {}

  // Checks whether the actor may run the call at all. Also runs the call's interceptors.
  CallRefusal Check(InboundCall& call) const;
  // Checks whether there is room for a call that has passed Check(): on disk, in memory, and in its
  // queue. A module may answer the call between the two, such as that of a transaction that would
  // wait in vain.
  CallRefusal CheckRoom(const InboundCall& call) const;

 private:
  CallRefusal CheckHold(const InboundCall& call) const;
  CallRefusal CheckFitness(const InboundCall& call) const;
  CallRefusal CheckCycle(const InboundCall& call) const;
  CallRefusal CheckQuarantine(const InboundCall& call) const;
  CallRefusal CheckOverload(const InboundCall& call) const;
  CallRefusal RunInterceptors(InboundCall& call) const;
  CallRefusal CheckSuspension() const;
  CallRefusal CheckNewerParams(const InboundCall& call) const;
  CallRefusal CheckCallForPart(InboundCall& call) const;
  CallRefusal CheckStorage(const InboundCall& call) const;
  CallRefusal CheckMailbox(const InboundCall& call) const;
  CallRefusal CheckRoomAtPart(const InboundCall& call) const;
  Moved ComeAgain() const;

  const Of actor_;
  ActorSelf& self_;
};

}  // namespace troupe
