// MayBeTemporary(): decides whether work that has failed is worth another attempt.
//
// Pure. Teams and MapReduce jobs use it.
#pragma once

#include "kj/exception.h"
#include "troupe/rpc/status.h"

namespace troupe {

// Returns true if the death of a node may have caused the error, so that a retry may succeed. A
// retry does not bring back a lost shard.
inline bool MayBeTemporary(const kj::Exception& error) {
  const kj::Exception::Type type = error.getType();
  return (type == kj::Exception::Type::OVERLOADED || type == kj::Exception::Type::DISCONNECTED) &&
         ErrorCodeOf(error) != ErrorCode::kStateLost;
}

}  // namespace troupe
