// Charges the growth of an actor to the owner whose call has caused it, and refuses the calls that
// would make an owner exceed its quota (state/storage_quotas.h, docs/protocol.md P3.26).
//
// Only the call of a client is refused, and only before its first effect. A refused call between
// actors would leave a method halfway, or block the later one-way calls of an actor that others
// use, too. So such a call runs, and backpressure stops the next ones at their source: the worker
// notes the owner as a congested place, and the method as its feeder (channels/congestion.h). A
// method that calls a feeder for that owner becomes one itself, until the feeder is the method that
// the owner calls, on whichever node.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <optional>

#include "troupe/actors/activation/actor_self.h"

namespace troupe {

class KeptState;

// The room that a new actor takes beside its state, for its key, books and entries in tables.
inline constexpr int64_t kNewActorBytes = 2 << 10;

// `growth_bytes` may be negative. Does nothing if the caller has no quota.
void ChargeStorageQuota(const ActorSelf& actor, const CallMetadata& caller, int64_t growth_bytes);
// Charges for a one-way call that has failed for good, and so is kept as a dead letter.
void ChargeForDeadLetter(const ActorSelf& actor, const InboundCall& call);

// Returns the refusal if the caller is over its quota. For work that is certain to store something.
std::optional<kj::Exception> WhyOverStorageQuota(const ActorSelf& actor,
                                                 const CallMetadata& caller);
// Returns the refusal if a client's call must not even begin, because its method is a feeder.
std::optional<kj::Exception> WhyFeedsOverdraft(const ActorSelf& actor, const CallHeader& call);

// Called before the open turn is saved, whose state, rows and one-way calls would grow by
// `growth_bytes`. Throws OVERLOADED if the turn must be undone. A turn that shrinks never is.
void CheckStorageQuota(const ActorSelf& actor, KeptState& kept, int64_t growth_bytes);

}  // namespace troupe
