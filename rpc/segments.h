// FewSegments(): checks a peer's message before Cap'n Proto reads it from flat memory. That reader
// takes 16 bytes for each announced segment, and has no limit for their number.
#pragma once

#include <cstdint>
#include <cstring>

#include "capnp/common.h"
#include "kj/debug.h"

namespace troupe {

// Returns `message`. Throws if it has more segments than Cap'n Proto takes from a stream.
inline kj::ArrayPtr<const capnp::word> FewSegments(kj::ArrayPtr<const capnp::word> message) {
  uint32_t last = 0;
  if (message.size() > 0) std::memcpy(&last, message.begin(), sizeof last);
  KJ_REQUIRE(last < 512, "a message has more than 512 segments");
  return message;
}

}  // namespace troupe
