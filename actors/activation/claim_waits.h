// ClaimWaits: says who waits for whom while a module has claimed an actor, as a transaction does by
// its lock. The search for cycles needs that (cycle_finder.h).
//
// Plain value. It is not replicated: after a failover, only the claim's time limit ends such a
// cycle.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"

namespace troupe {

struct ClaimWaits {
  // A caller that was turned away tries again within this time, so it counts as waiting.
  static constexpr absl::Duration kRetriesWithin = absl::Milliseconds(400);
  static constexpr size_t kTurnedAwayMax = 16;

  void NoteTurnedAway(absl::Time now, CallChain chain) {
    if (chain.empty()) return;
    std::erase_if(turned_away,
                  [&](const Caller& old) { return old.chain.back().turn == chain.back().turn; });
    if (turned_away.size() == kTurnedAwayMax) turned_away.erase(turned_away.begin());
    turned_away.push_back({now, std::move(chain)});
  }

  std::optional<uint64_t> claimant;  // The turn that holds the claim, unless a client does.
  struct Caller {
    absl::Time at;
    CallChain chain;
  };
  std::vector<Caller> turned_away = {};
};

}  // namespace troupe
