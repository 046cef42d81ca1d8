// The method by which workers report to actors. presence.capnp has its parameters and results.
#pragma once

#include "troupe/actors/calls/part_method.h"
#include "troupe/presence/presence.h"

namespace troupe {

inline constexpr uint16_t kSeatMethod = PartMethod(Presence::kTable, 0, kRecorded);

}  // namespace troupe
