// CallId: says who makes a call, and stays the same when the call is retried. Sending: describes
// one transmission of a call by a Router, so that the shard can run the call once and in order.
//
// Plain values. Rules: docs/channels.md C7 to C9.
#pragma once

#include <cstdint>
#include <variant>

#include "troupe/actors/call_origin.h"
#include "troupe/actors/calls/effect_key.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class HeldLetter;

// The id of a call that a client makes, or that a worker makes as if it were a client.
struct ClientCall {
  Id128 client;           // Zero until the Router numbers the call.
  uint64_t sequence = 0;  // If this is kChosenId, `client` is the user's idempotency key.
};
inline constexpr uint64_t kChosenId = UINT64_MAX;

// The id of a call that a method of an actor makes.
struct ActorCall {
  ActorId caller;
  Id128 id = {};
  bool told = false;        // True for a one-way call, whose error no user's code sees.
  bool unattended = false;  // A one-way call or a module's turn has caused it, so no client waits.
  // The epoch and the sequence number of the call's letter. The pair rises with each call of a
  // caller, so an observer can recognize the retry of a one-way call by it.
  uint64_t era = 0;
  uint64_t number = 0;
  // Not 0 if a one-way call waits for this call. It then names the actor and the method of that
  // one-way call (Congestion::OfMethod()), which is slowed down if this call causes congestion.
  uint64_t relay = 0;

  // The following members are never sent. The shard that holds the call as a letter sets them.
  HeldLetter* letter = nullptr;  // Valid until the call is answered.
  uint64_t descent = 0;          // See Letter::Content.
  // True if this is a one-way call that has failed at `caller`, and now comes back to the actor
  // that has made it (kReturns in part_method.h).
  bool returned = false;
  EffectKey key = {};  // Travels only in a letter.
};
using CallId = std::variant<ClientCall, ActorCall>;

// Returns the id if the call was made by Tell(), else null.
inline const ActorCall* ToldCall(const CallId& id) {
  const auto* call = std::get_if<ActorCall>(&id);
  return call != nullptr && call->told ? call : nullptr;
}
// Returns true if the call has an idempotency key.
inline bool HasKey(const CallId& id) {
  const auto* call = std::get_if<ClientCall>(&id);
  return call != nullptr && call->sequence == kChosenId;
}
// Returns the letter by which the call has arrived, or null if it has not come through a channel.
inline HeldLetter* LetterOf(const CallId& id) {
  const auto* call = std::get_if<ActorCall>(&id);
  return call == nullptr ? nullptr : call->letter;
}
inline bool IsLetter(const CallId& id) { return LetterOf(id) != nullptr; }
inline bool IsToldLetter(const CallId& id) { return IsLetter(id) && std::get<ActorCall>(id).told; }

// The section "Calls" of call.capnp explains the fields.
struct Sending {
  Id128 sender = {};
  uint64_t number = 0;
  uint64_t sequence = 0;
  uint64_t lane = 0;
  uint64_t previous = 0;
  uint64_t first_open = 0;
  RecycledVector<uint64_t> ended = {};
  uint64_t lineage = 0;
  bool taken = false;  // True once the shard has seen this sending. Never sent.
};
inline constexpr size_t kEndedCallsMax = 1024;  // The limit for Sending::ended.

// The high half of Sending::sender if the sender is a worker. A worker makes calls for many
// principals, so no principal's quota is charged for them. A client cannot pose as a worker,
// because nodes hash the ids that clients state (worker/client_identity.h).
inline constexpr uint64_t kWorkerSender = 0x776f726b6572;

}  // namespace troupe
