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
  // A client waits so long for the answer. In an actor's method, set it only if you want to handle
  // the error: the call then fails if it is refused or cannot begin in time, but a change that has
  // begun is awaited to its end. Without it, the method sees no such error. troupe waits for the
  // callee if the method has changed something else, and otherwise refuses the method's own call.
  std::optional<absl::Duration> deadline = std::nullopt;

  // Calls of clients with the same id and credentials take effect once, for `idempotency_ttl`.
  std::optional<Id128> id = std::nullopt;

  // Metadata for this call. If an actor makes the call while it runs another call, the metadata of
  // that other call is sent, too. If both contain the same key, the value from here is used.
  CallMetadata metadata = {};

  // An overloaded node refuses a client's call, and says when to come back. If this is false, the
  // client then sends it again. If it is true, the call fails at once, with ErrorCode::kBusy.
  bool fail_fast = false;

  // For modules whose parameters change if a call is retried: a hash of what must not change.
  std::optional<uint64_t> checksum = std::nullopt;
  // For generated code: $Troupe.deadline and $Troupe.readOnly.
  absl::Duration usual_deadline = kDeadlineDefault;
  bool is_read = false;

  absl::Duration TimeLimit() const { return deadline.value_or(usual_deadline); }
};

}  // namespace troupe
