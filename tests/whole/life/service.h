// The payment service: moves cents from one account to another, or to a provider, in every way that
// troupe offers. Some ways have the slips that its users make (`Way` in life.capnp).
#pragma once

#include <string>

#include "life.troupe.h"
#include "outside.h"
#include "troupe/actors/registry.h"

namespace troupe::life {

// Clerks and orders expire after the shortest time that troupe allows, so that many of them are
// idle for longer while they still have work.
inline constexpr absl::Duration kExpiry = absl::Seconds(5);

inline bool IsOrder(Way way) { return way >= Way::ORDER_BY_CALL; }
bool PaysTheProvider(Way way);
// Returns true if the code of this way may throw after an effect. Its caller then hears that the
// work is half done, so troupe need not keep a record.
bool MayThrowAfterEffect(Way way);
inline std::string KeyOfChild(const std::string& payment) { return payment + "-child"; }

enum class Release : uint8_t { kFirst, kSecond };

// `outside` must outlive the nodes.
void HostService(Registry& registry, Outside& outside, Release release);

}  // namespace troupe::life
