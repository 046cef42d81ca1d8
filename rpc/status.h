// Converts between absl::Status, kj::Exception and wire::Failure. No other file does this.
//
// The type of an exception tells the caller what to do. DISCONNECTED: retry elsewhere. OVERLOADED:
// retry later. UNIMPLEMENTED: give up. FAILED: report the error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kj/exception.h"
#include "troupe/rpc/wire.capnp.h"
#include "troupe/runtime/exception_words.h"

namespace troupe {

// The longest error message that is sent or stored.
inline constexpr size_t kFailureTextBytesMax = 4 << 10;

// Identifies the errors of troupe that code has to tell apart. The words of a message may change,
// but these numbers do not: they are on the wire and on disks. Modules use numbers from 256 on.
enum class ErrorCode : uint16_t {
  kNone = 0,               // Any other error, and every error of a called method.
  kStateLost = 1,          // No replica of the actor's shard is left.
  kResultGone = 2,         // The call has run, but its answer is no longer kept.
  kFailedAfterEffect = 3,  // The method met a temporary error after it had changed something else.
  kTurnLimit = 4,          // The method has not ended in time, and has had no effect.
  kRetryMismatch = 5,      // The call's id was used before, with other arguments.
  kArrivedLate = 6,        // The deadline had passed when the call reached the actor's node.
  kNotAllowed = 7,         // The permissions forbid the call.
  kNeedsToken = 8,         // Like kNotAllowed, but the caller has not said who it is.
  kNoSuchModule = 9,       // The program of the called actor lacks a module that the call needs.
  kMemoryFull =
      10,      // A turn was undone or put off, because a replica has no memory for its changes.
  kBusy = 11,  // The call did not run, because its worker has more work than it can do.
  kCallCycle = 12,  // The call would have waited for a method that waits for it.
  kCongested = 13,  // A method was undone, because too many calls wait for an actor that it tells.
  kEnded = 14,      // An operator or an erasure has ended the call. Its effects so far stay.
};
// Returns the code of an error. An error keeps its code when a method passes it on to its own
// caller.
ErrorCode ErrorCodeOf(const kj::Exception& error);

// Returns true if the called method ran and failed with an error of its own. Returns false if
// troupe itself made the error, even if the method got it from a nested call and only passed it on.
// After false, the code or the message tells whether the method ran (docs/errors.md).
bool IsFromCallee(const kj::Exception& error);

kj::Exception ToException(const absl::Status& status);

// EncodeFailure() cuts an error message that is longer than kFailureTextBytesMax, and ends it with
// "…".
void EncodeFailure(const kj::Exception& exception, wire::Failure::Builder out);
kj::Exception DecodeFailure(wire::Failure::Reader in);

// Returns an error that looks to the caller as if the callee's method had thrown it. Fake actors in
// tests use this function, too.
kj::Exception CalleeError(kj::Exception::Type type, std::string_view text);

// These functions make errors of troupe itself, without a stack trace. Return such an error instead
// of throwing it, because a throw costs much more.
kj::Exception TroupeError(kj::Exception::Type type, std::string_view text,
                          ErrorCode code = ErrorCode::kNone);
[[gnu::cold]] kj::Exception Failed(std::string_view text, ErrorCode code = ErrorCode::kNone);
[[gnu::cold]] kj::Exception Overloaded(std::string_view text, ErrorCode code = ErrorCode::kNone);
[[gnu::cold]] kj::Exception Disconnected(std::string_view text);
[[gnu::cold]] kj::Exception Unimplemented(std::string_view text);
// Returns an error with the type and the code of `cause`, whose message is `prefix` followed by
// that of `cause`.
kj::Exception WithPrefix(std::string_view prefix, const kj::Exception& cause);

}  // namespace troupe
