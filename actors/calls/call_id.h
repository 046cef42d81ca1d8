// CallId: identifies a call, so that the callee recognizes the call when it is sent again.
//
// Plain values. Rules: docs/protocol.md P6.1 to P6.6.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "absl/time/time.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/runtime/ids.h"

namespace troupe {

struct ClientCall {
  Id128 client;
  uint64_t sequence = 0;
  uint64_t first_incomplete = 0;  // All calls with a lower sequence number are answered.
  // The call's deadline. The receiver of the call sets it, on its own clock.
  absl::Time deadline = absl::InfiniteFuture();
};
struct ActorCall {
  ActorId caller;
  uint64_t lineage = 0;  // Rises when the caller's shard has lost its state.
  Epoch epoch = 0;
  uint64_t turn = 0;
  // The number of the caller's oldest turn that may have to run again, and would then repeat its
  // calls.
  uint64_t oldest_repeatable = 0;
  Id128 id;                                      // The call's id. P6.5 says how it is made.
  bool told = false;                             // True if the call was made by Tell() (P6.6).
  std::optional<uint32_t> shard = std::nullopt;  // The caller's shard.
  bool repeats = false;  // True if the caller repeats the call after any error but FAILED.
  absl::Time deadline = absl::InfiniteFuture();  // Set by the receiver.
  // If the turn of a letter waits for this call: Congestion::OfMethod() of that letter. Else 0.
  uint64_t relay = 0;
  uint64_t descent = 0;  // Of a letter: see Letter::Content. Never sent.
  // Set by the shard that holds the call as a letter, and never sent. Such a call needs no record.
  enum class ByLetter : uint8_t {
    kNo,
    kYes,
    kInterrupted,  // An earlier run of its method has called Persisted().
    kReturned,     // The called actor has told it to `caller`, where it has failed.
  } by_letter = ByLetter::kNo;
};
using CallId = std::variant<ClientCall, ActorCall>;

// Returns the id if the call was made by Tell(), else null.
inline const ActorCall* ToldCall(const CallId& id) {
  const auto* call = std::get_if<ActorCall>(&id);
  return call != nullptr && call->told ? call : nullptr;
}

inline ActorCall::ByLetter ByLetterOf(const CallId& id) {
  const auto* call = std::get_if<ActorCall>(&id);
  return call == nullptr ? ActorCall::ByLetter::kNo : call->by_letter;
}
inline bool IsLetter(const CallId& id) { return ByLetterOf(id) != ActorCall::ByLetter::kNo; }

}  // namespace troupe
