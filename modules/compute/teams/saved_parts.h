// FetchPart(): reads the data that a rank has saved.
#pragma once

#include <string>

#include "troupe/compute/blobs.h"
#include "troupe/compute/teams/team_state.h"
#include "troupe/runtime/blocking_thread.h"

namespace troupe {

// Blocks `thread`, to which `blobs` must belong. The team must have a saved step. If this throws an
// error that MayBeTemporary(), the team should start again, and otherwise it should fail.
SharedBytes FetchPart(BlockingThread& thread, Blobs blobs, const std::string& team_name,
                      const TeamState& team, uint32_t rank);

}  // namespace troupe
