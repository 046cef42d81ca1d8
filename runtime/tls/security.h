// Security: the certificates of a machine, and its limits for unauthenticated peers. All its event
// loops share one. Thread-safe.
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
