// OutboxSender: sends the calls that turns have written to the actor's outbox by Tell().
//
// Used on one event loop only. A call is sent once all in-sync copies have the changes of the turn
// that made the call (docs/protocol.md P6.6). A call to an actor of the same shard is sent as soon
// as the turn has ended (P6.24). A call is repeated until it is answered. Then its entry is removed
// from the outbox. Several calls to one actor can be under way, and they run in order (P6.25).
#pragma once

#include <memory>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/callees.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/state/outbox.h"

namespace troupe {

class OutboxSender {
 public:
  // The references outlive the OutboxSender.
  OutboxSender(ActorSelf& self, KeptState& kept, Callees& callees);
  ~OutboxSender() noexcept(false);
  KJ_DISALLOW_COPY(OutboxSender);

  // Called when a turn has ended or has called Persisted(). Sends the calls that the turn has
  // written to the outbox, once all in-sync copies have them.
  void Proceed();
  // Removes answered calls from the outbox. Must be called between turns.
  void ForgetAnswered();

 private:
  class Queues;

  ToldNumber LastKept() const;

  ActorSelf& self_;
  KeptState& kept_;
  Callees& callees_;
  std::unique_ptr<Queues> queues_;  // Null until the actor has something to send.
};

}  // namespace troupe
