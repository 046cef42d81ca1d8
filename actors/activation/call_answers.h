// CallAnswers: answers the calls of one actor, each when a failover can no longer undo what it
// says. Letters and local calls are answered at once, because only what leaves the shard must wait.
//
// Used on one event loop only. The shard sees to it that no call comes here twice.
#pragma once

#include <string>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"

namespace troupe {

// Says that an operator or an erasure ends the call, so that it does not become a dead letter.
void MarkAsDropped(const InboundCall& call);

class CallAnswers {
 public:
  CallAnswers(ActorSelf& self, KeptState& kept) : self_(self), kept_(kept) {}
  KJ_DISALLOW_COPY(CallAnswers);

  // Answers a call whose turn has come, and returns true, if it is too late for it.
  bool WaitedInVain(InboundCall& call, absl::Time now);
  // Ends all calls in the mailbox whose deadline has passed. `blocker` returns the part of the
  // error text that says what the calls have waited for.
  void EndLateCalls(Mailbox& mailbox, absl::Time now, kj::Function<std::string()> blocker);

  enum class Retry : uint8_t { kGetsThisAnswer, kRunsAgain };
  // Answers a call that may have changed the actor.
  void Answer(kj::Own<InboundCall> call, CallOutcome&& outcome,
              Retry retry = Retry::kGetsThisAnswer);
  // Sends the answer once all in-sync replicas have the saved changes.
  void FinishWhenSafe(kj::Own<InboundCall> call, CallOutcome outcome, ReadTicket ticket = {});

 private:
  ActorSelf& self_;
  KeptState& kept_;
};

}  // namespace troupe
