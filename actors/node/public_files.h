// PublicFiles: how many file descriptors the connections of a public port hold.
//
// One of the LoopServices of the control loop.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "troupe/actors/worker/file_budget.h"

namespace troupe {

class Host;

struct PublicFiles {
  explicit PublicFiles(Host&) {}

  // Returns why the node is short of descriptors for its clients, or an empty text. It is short if
  // `descriptor` is in the last quarter of the descriptors that the public port does not hold.
  std::string WhyShort(const FileBudget& budget, uint64_t descriptor) const {
    return budget.WhyNoClient(descriptor - std::min(descriptor, open / 4), SIZE_MAX);
  }

  uint64_t open = 0;
};

}  // namespace troupe
