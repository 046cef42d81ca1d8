// KeyedEffects: lets a durable shard recognize a call with an EffectKey that it has run before its
// caller was lost (docs/channels.md C23). The outcomes are kept like those of idempotency keys.
//
// Used on one event loop only.
#pragma once

#include <map>

#include "troupe/actors/calls/call_fingerprint.h"
#include "troupe/actors/channels/channel_worker.h"
#include "troupe/actors/channels/client_calls.h"

namespace troupe {

class KeyedEffects {
 public:
  // Both arguments outlive this object.
  KeyedEffects(ChannelWorker& worker, ClientCalls& clients) : worker_(worker), clients_(clients) {}

  // All calls and letters below have an EffectKey.

  // Returns true if the call of a letter must run. Otherwise it has been answered, or sent back to
  // wait for an earlier letter of the same call.
  bool Admit(InboundCall& call);
  // Notes the call of a letter whose run a failover has interrupted.
  void Reopen(const InboundCall& call);
  // Called when the letter has its final outcome. `has_effects` is about its own journal.
  void OnDone(const HeldLetter& letter, const CallOutcome& outcome, bool has_effects);

 private:
  CallFingerprint Fingerprint(const CallHeader& call, const Payload& params) const;

  ChannelWorker& worker_;
  ClientCalls& clients_;
  std::map<Id128, const HeldLetter*> open_;  // By InboundId(), the letter that was handed over.
};

}  // namespace troupe
