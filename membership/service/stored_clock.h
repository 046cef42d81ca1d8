// StoredClock: the record "clock" of the data directory. control.capnp explains the fields.
#pragma once

#include <cstdint>

namespace troupe {

struct StoredClock {
  int64_t trusted = 0;
  bool held = false;
};

}  // namespace troupe
