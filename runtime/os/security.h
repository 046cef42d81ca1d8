// Security: what all event loops of one machine share to meet peers. Thread-safe.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "troupe/runtime/log_throttle.h"
#include "troupe/runtime/os/certificate_store.h"
#include "troupe/runtime/os/stranger_threads.h"

namespace troupe {

class Host;

// A LogThrottle for each event. Events are constant texts, so there are few.
class EventThrottles {
 public:
  std::optional<uint64_t> Admit(std::string_view event, absl::Time now) {
    const std::lock_guard lock(mutex_);
    return of_.try_emplace(std::string(event), 3, absl::Seconds(10)).first->second.Admit(now);
  }

 private:
  std::mutex mutex_;
  std::map<std::string, LogThrottle> of_;
};

struct Security {
  CertificateStore certificates;
  EventThrottles log_lines;
  StrangerThreads strangers;
};

Security* SecurityOf(Host& host);  // Null in the simulator.

}  // namespace troupe
