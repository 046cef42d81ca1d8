// Converts between absl::Status, kj::Exception and wire::Failure. No other file does this.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kj/exception.h"
#include "troupe/rpc/wire.capnp.h"
#include "troupe/runtime/fail.h"

namespace troupe {

// The longest error message that is sent or stored.
inline constexpr size_t kFailureTextBytesMax = 4 << 10;

kj::Exception ToException(const absl::Status& status);

// EncodeFailure() cuts an error message that is longer than kFailureTextBytesMax, and ends it with
// "…".
void EncodeFailure(const kj::Exception& exception, wire::Failure::Builder out);
kj::Exception DecodeFailure(wire::Failure::Reader in);

}  // namespace troupe
