// Pace: the seed decides whether computing takes virtual time in a run, and how much. If it takes
// much time, the simulated machines seem to be busy with other programs.
#pragma once

#include <cstdint>

#include "troupe/sim/sim_world.h"

namespace troupe::sim {

enum class WorkChoice : uint8_t { kBySeed, kTakesNoTime, kTakesTime };

// Sets how much virtual time computing takes and how large socket buffers are. Uses a separate
// random generator, so that this function does not affect the other random choices of the seed.
void DrawPace(uint64_t seed, WorkChoice choice, SimOptions& world);

}  // namespace troupe::sim
