// Security: what all event loops of one machine share to meet peers. Thread-safe.
#pragma once

#include "troupe/runtime/event_throttles.h"
#include "troupe/runtime/os/certificate_store.h"
#include "troupe/runtime/os/stranger_threads.h"

namespace troupe {

class Host;

inline constexpr uint32_t kStrangerLogLines = 3;  // For each event and period.

struct Security {
  CertificateStore certificates;
  EventThrottles log_lines{kStrangerLogLines};
  StrangerThreads strangers;
};

Security* SecurityOf(Host& host);  // Null in the simulator.

}  // namespace troupe
