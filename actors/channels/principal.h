// Principal: a hash of a caller's credentials. It owns idempotency keys, and pays for the answers
// that a shard stores for its calls (answer_quotas.h).
//
// Pure functions.
#pragma once

#include <cstdint>

#include "troupe/actors/calls/call.h"

namespace troupe {

// Returns zero for a call without credentials. Nobody can choose a name or a token that has the
// hash of another.
Id128 PrincipalOf(const CallHeader& call);
// Returns the account that pays for the call: that of its principal, or of its group of anonymous
// users.
uint64_t AccountOf(const CallHeader& call);
// Returns the name under which a shard stores the idempotency key `key`. Equal keys for different
// actors, or of different principals, get different names.
Id128 NameOfKey(const Id128& key, const CallHeader& call);

}  // namespace troupe
