// Work: tells the simulator how much work an event loop does. Code calls Spend() when its work
// keeps the loop busy for a noticeable time, and a simulated loop is then busy for a similar time
// (sim_work.h).
//
//   Spend(host.clock(), Work::kState, state.size());
//
// On a real event loop, Spend() does nothing and costs only a load and a branch.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "troupe/runtime/clock.h"

namespace troupe {

// Kinds of work. The comments say what the argument `amount` of Spend() counts for each kind.
enum class Work : uint8_t {
  kMessage,  // Messages encoded for a socket or read from one.
  kTurn,     // Methods, timers and reminders that actors begin to run.
  kShard,    // Shards examined because of a timer, replicated changes or a new cluster map.
  kLook,     // Active actors whose deadlines are checked.
  kState,    // Bytes of state that are encoded, decoded or compared.
};

namespace internal {
// The simulator sets this function if simulated work takes time. In production it stays null.
inline constinit std::atomic<void (*)(Clock& clock, Work work, size_t amount)> spend = nullptr;
}  // namespace internal

// Reports that the event loop with this clock now does this amount of work.
inline void Spend(Clock& clock, Work work, size_t amount = 1) {
  if (auto* simulated = internal::spend.load(std::memory_order_relaxed)) {
    simulated(clock, work, amount);
  }
}

}  // namespace troupe
