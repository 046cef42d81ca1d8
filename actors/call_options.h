// CallOptions: the deadline and metadata of the calls by one ref. TellOptions: those of one-way
// calls.
//
//   auto alice = client.Get<Account>("alice", {.deadline = absl::Seconds(2)});
//
// A plain value.
#pragma once

#include <optional>

#include "absl/time/time.h"
#include "troupe/actors/call_metadata.h"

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

  // Metadata for this call. If an actor makes the call while it runs another call, the metadata of
  // that other call is sent, too. If both contain the same key, the value from here is used.
  CallMetadata metadata = {};

  // An overloaded node refuses a client's call, and says when to come back. If this is false, the
  // client then sends it again. If it is true, the call fails at once, with ErrorCode::kBusy.
  bool fail_fast = false;
};

// The options of ActorContext::Tell().
struct TellOptions {
  // Nobody hears the error of a one-way call, so it becomes a dead letter. If this is true, an
  // error that the method declares with $Troupe.throws is dropped instead.
  bool ignore_declared_errors = false;
};

}  // namespace troupe
