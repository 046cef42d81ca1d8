// ReadyLine: the fields that modules add to the log line "ready". One of the LoopServices of the
// control loop.
#pragma once

#include <vector>

#include "troupe/runtime/host.h"

namespace troupe {

struct ReadyLine {
  explicit ReadyLine(Host&) {}
  std::vector<LogField> fields;
};

}  // namespace troupe
