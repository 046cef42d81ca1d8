// CallOptions: the deadline, idempotency key and metadata of the calls by one ref.
//
//   auto alice = client.Get<Account>("alice", {.deadline = absl::Seconds(2)});
//
// A plain value.
#pragma once

#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/runtime/ids.h"

namespace troupe {

inline constexpr absl::Duration kDeadlineDefault = absl::Seconds(30);
inline constexpr absl::Duration kDeadlineMax = absl::Minutes(5);  // The limit for any call (P6.4).

struct CallOptions {
  // The time limit for the call, at most kDeadlineMax. If not set: the deadline of the method
  // ($Troupe.deadline, known to generated refs only), else kDeadlineDefault.
  //
  // A client waits this long for the answer. In an actor's method, set a deadline only if you want
  // to handle the error. The call then fails if it is refused or cannot begin in time, but a change
  // that has begun is still awaited to its end. Without a deadline, the method never sees such an
  // error. If the method has had an effect, troupe waits for the callee. Otherwise it undoes the
  // method, and refuses the method's own call.
  std::optional<absl::Duration> deadline = std::nullopt;

  // An idempotency key, for clients only. Calls with the same id and the same credentials take
  // effect once, and get the same answer for ActorTypeOptions::idempotency_ttl.
  std::optional<Id128> id = std::nullopt;

  // Metadata for this call. If an actor makes the call while it runs another call, the metadata of
  // that other call is sent, too. If both contain the same key, the value from here is used.
  CallMetadata metadata = {};

  // An overloaded node refuses a client's call, and says when to come back. If this is false, the
  // client then sends it again. If it is true, the call fails at once, with ErrorCode::kBusy.
  bool fail_fast = false;

  // Leave the remaining fields as they are, because troupe sets them itself. If the parameters of a
  // call may differ when it is retried, as in a transaction, this is a hash of their constant part.
  std::optional<uint64_t> checksum = std::nullopt;
  // The method's annotations $Troupe.deadline and $Troupe.readOnly.
  absl::Duration usual_deadline = kDeadlineDefault;
  bool is_read = false;

  absl::Duration TimeLimit() const { return deadline.value_or(usual_deadline); }
};

}  // namespace troupe
