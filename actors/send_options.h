// SendOptions: all that a CallOrigin (call_origin.h) is told about a call. These are the
// CallOptions of its ref, and what troupe and its modules add.
//
// A plain value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "troupe/actors/call_options.h"
#include "troupe/runtime/ids.h"

namespace capnp {
class StructSchema;
}

namespace troupe {

inline constexpr size_t kIdempotencyKeyBytesMax = 256;

// The place of a call in a session of its client (calls/session_call.h).
struct SessionCall {
  uint64_t session = 0;  // A hash of the session's name. The shard binds it to the principal.
  uint64_t number = 0;   // From 1 on.
  uint64_t oldest = 0;   // The client retries no call with a lower number.
};

struct SendOptions {
  static SendOptions From(CallOptions options) {
    return {.deadline = options.deadline,
            .metadata = std::move(options.metadata),
            .fail_fast = options.fail_fast};
  }

  std::optional<absl::Duration> deadline = std::nullopt;
  // For a client's call, the hash of its idempotency key. In a CallScope, the id of the call.
  std::optional<Id128> id = std::nullopt;
  CallMetadata metadata = {};
  bool fail_fast = false;
  // If the parameters of a call may differ when it is retried, as in a transaction, this is a hash
  // of their constant part.
  std::optional<uint64_t> checksum = std::nullopt;
  // The method's annotations $Troupe.deadline and $Troupe.readOnly.
  absl::Duration usual_deadline = kDeadlineDefault;
  bool is_read = false;
  bool ignores_declared_errors = false;               // See TellOptions.
  capnp::StructSchema (*params_schema)() = nullptr;   // Null if the caller does not know it.
  std::optional<SessionCall> session = std::nullopt;  // Counts only together with `id`.

  absl::Duration TimeLimit() const { return deadline.value_or(usual_deadline); }
};

}  // namespace troupe
