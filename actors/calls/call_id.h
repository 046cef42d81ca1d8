// CallId: says who makes a call, and stays the same when the call is made again. Sending: numbers
// one journey of a call that is no letter.
//
// Plain values. Rules: docs/channels.md C7 to C9.
#pragma once

#include <cstdint>
#include <variant>

#include "troupe/actors/call_origin.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class HeldLetter;

struct ClientCall {
  Id128 client;           // Zero until the Router numbers the call.
  uint64_t sequence = 0;  // kChosenId if `client` is an id that the user has chosen, a *key*.
};
inline constexpr uint64_t kChosenId = UINT64_MAX;

struct ActorCall {
  ActorId caller;
  Id128 id = {};
  bool told = false;        // No user's code sees its error.
  bool unattended = false;  // A one-way call or a module's turn has caused it, so no client waits.
  // An observer recognizes retries of one-way calls by this pair, which never falls.
  uint64_t era = 0;
  uint64_t number = 0;
  // If the turn of a one-way letter waits for this call: Congestion::OfMethod() of that letter.
  uint64_t relay = 0;

  // The shard that holds the call as a letter sets the rest, which is never sent.
  HeldLetter* letter = nullptr;  // Valid until the call is answered.
  uint64_t descent = 0;          // See Letter::Content.
  bool returned = false;         // The called actor has told it to `caller`, where it has failed.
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
inline HeldLetter* LetterOf(const CallId& id) {  // Or null.
  const auto* call = std::get_if<ActorCall>(&id);
  return call == nullptr ? nullptr : call->letter;
}
inline bool IsLetter(const CallId& id) { return LetterOf(id) != nullptr; }
inline bool IsToldLetter(const CallId& id) { return IsLetter(id) && std::get<ActorCall>(id).told; }

// CallFrame in call.capnp explains the fields.
struct Sending {
  Id128 sender = {};
  uint64_t number = 0;
  uint64_t sequence = 0;
  uint64_t lane = 0;
  uint64_t previous = 0;
  uint64_t first_open = 0;
  RecycledVector<uint64_t> ended = {};
  uint64_t lineage = 0;
  bool taken = false;  // The shard has admitted this sending. Never sent.
};
inline constexpr size_t kEndedCallsMax = 1024;  // In one Sending.

}  // namespace troupe
