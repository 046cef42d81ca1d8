// Principal: a hash of a caller's credentials. It owns idempotency keys, and pays for what a shard
// stores for its calls (answer_quotas.h).
//
// Pure.
#pragma once

#include <cstdint>

#include "troupe/actors/calls/call.h"

namespace troupe {

// Zero without credentials. Nobody can choose a name or a token that has the hash of another.
Id128 PrincipalOf(const CallHeader& call);
// Who pays for the call: its principal, or its group of anonymous users.
uint64_t AccountOf(const CallHeader& call);
// The name under which a shard stores `key`. A key belongs to one actor and one principal.
Id128 NameOfKey(const Id128& key, const CallHeader& call);

}  // namespace troupe
