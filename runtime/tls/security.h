// Security: what all event loops of one machine share to meet peers. Thread-safe.
#pragma once

#include "troupe/runtime/log_throttle.h"
#include "troupe/runtime/tls/certificate_store.h"
#include "troupe/runtime/tls/stranger_threads.h"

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
