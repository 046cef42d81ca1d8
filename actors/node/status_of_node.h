// StatusOfNode: the answer to `troupe status` that a node is writing, for its extensions.
#pragma once

#include "absl/time/time.h"
#include "troupe/actors/call.capnp.h"

namespace troupe {

struct StatusOfNode {
  wire::StatusFrame::Builder frame;
  absl::Time now;
};

}  // namespace troupe
