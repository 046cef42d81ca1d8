// Principal: a hash of who has made a call. It owns idempotency keys, and pays for the answers that
// a shard stores for its calls (answer_quotas.h).
//
// Where a token names somebody, that name counts, so that a retry with a renewed token is still
// recognized. Otherwise the credentials themselves count. All anonymous users of a public port are
// one principal, because a retry may come from another address. Only the secrecy of their keys
// keeps them apart, and each address pays for itself.
//
// Pure functions.
#pragma once

#include <cstdint>

#include "troupe/actors/calls/call.h"

namespace troupe {

// Returns zero for a call without credentials. Nobody can choose a name or a token that has the
// hash of another.
Id128 PrincipalOf(const CallHeader& call);
// Returns the account that pays for the call: that of its principal, or of its address if it comes
// from an anonymous user (AnswerQuotas::kAnonymousBit).
uint64_t AccountOf(const CallHeader& call);
// Returns the name under which a shard stores the idempotency key `key`. Equal keys for different
// actors, or of different principals, get different names.
Id128 NameOfKey(const Id128& key, const CallHeader& call);

}  // namespace troupe
