// Charges the growth of an actor to the caller who has caused it (see StorageQuotas). Durable
// actors cost nothing, because they leave the memory.
#pragma once

#include <cstdint>
#include <optional>

#include "troupe/actors/activation/actor_self.h"

namespace troupe {

// The memory that a new actor takes beside its state, for its key, books and entries in tables.
inline constexpr int64_t kNewActorBytes = 2 << 10;

void ChargeStorageQuota(const ActorSelf& actor, const CallMetadata& caller, int64_t growth_bytes);
// Returns the refusal if the caller has exceeded its quota, and so may not begin a change.
std::optional<kj::Exception> WhyOverStorageQuota(const ActorSelf& actor,
                                                 const CallMetadata& caller);

}  // namespace troupe
