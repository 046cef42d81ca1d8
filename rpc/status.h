// Converts between absl::Status, kj::Exception and wire::Failure. No other file does this.
//
// The type of an exception tells the caller what to do. DISCONNECTED: retry elsewhere. OVERLOADED:
// retry later. UNIMPLEMENTED: give up. FAILED: report the error.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kj/exception.h"
#include "troupe/rpc/wire.capnp.h"
#include "troupe/runtime/exception_words.h"

namespace troupe {

// The longest error message that is sent or stored.
inline constexpr size_t kFailureTextBytesMax = 4 << 10;

// Returns true if the called method ran and failed with an error of its own. Returns false if
// troupe itself made the error, even if the method got it from a nested call and only passed it on.
// After false, only the error message tells whether the method ran (docs/errors.md).
bool IsFromCallee(const kj::Exception& error);

absl::Status ToStatus(const kj::Exception& exception);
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
kj::Exception TroupeError(kj::Exception::Type type, std::string_view text);
kj::Exception Failed(std::string_view text);
kj::Exception Overloaded(std::string_view text);
kj::Exception Disconnected(std::string_view text);
kj::Exception Unimplemented(std::string_view text);

}  // namespace troupe
