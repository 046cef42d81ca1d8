// CallAnswers: answers the calls of one actor, each when a failover can no longer undo the changes
// that the answer reports. Letters and local calls are answered at once, because only what leaves
// the shard must wait.
//
// Used on one event loop only. The shard filters out retries, so no call comes here twice.
#pragma once

#include <string>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"

namespace troupe {

// Notes that an operator or an erasure ends the call, so that it does not become a dead letter.
void MarkAsDropped(const InboundCall& call);

// Returns the error for a call that an erasure has ended. `call` is its name.
kj::Exception EndedByErasure(const std::string& call);

class CallAnswers {
 public:
  CallAnswers(ActorSelf& self, KeptState& kept) : self_(self), kept_(kept) {}
  KJ_DISALLOW_COPY(CallAnswers);

  // Ends all calls in the mailbox whose deadline has passed. `blocker` returns the part of the
  // error text that says what the calls have waited for.
  void EndLateCalls(Mailbox& mailbox, absl::Time now, kj::Function<std::string()> blocker);
  // Makes the one-way calls in the mailbox fail, as an operator has asked. Returns their number.
  size_t DropTold(Mailbox& mailbox, const kj::Exception& why);
  // Empties the mailbox of an actor that has just been erased. Its calls get a final error.
  void EndAllByErasure(Mailbox& mailbox);

  // Tells operators that the method of a client's call has failed after an effect (R7).
  void ReportHalfDone(const InboundCall& call, const kj::Exception& why, const Journal& journal,
                      bool was_replay);

  enum class Retry : uint8_t { kGetsThisAnswer, kRunsAgain };
  // Answers a call that may have changed the actor. `retry` says whether the answer is stored for a
  // retry of the call.
  void Answer(kj::Own<InboundCall> call, CallOutcome&& outcome,
              Retry retry = Retry::kGetsThisAnswer);
  // Sends the answer once all in-sync replicas have the saved changes.
  void FinishWhenSafe(kj::Own<InboundCall> call, CallOutcome outcome, ReadTicket ticket = {});

 private:
  ActorSelf& self_;
  KeptState& kept_;
};

}  // namespace troupe
