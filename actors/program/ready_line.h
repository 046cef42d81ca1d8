// ReadyLine: what modules add to the log line "ready". It is among the control loop's LoopServices.
#pragma once

#include <vector>

#include "troupe/runtime/host.h"

namespace troupe {

struct ReadyLine {
  explicit ReadyLine(Host&) {}
  std::vector<LogField> fields;
};

}  // namespace troupe
