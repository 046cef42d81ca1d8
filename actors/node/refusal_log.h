// RefusalLog: logs refused connections, but at most one every ten seconds, so that strangers who
// connect again and again cannot fill the log. Use it only on one event loop.
#pragma once

#include <string>

#include "absl/time/time.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

class RefusalLog {
 public:
  // `host` must outlive this object.
  explicit RefusalLog(Host& host) : host_(host) {}

  void Add(const std::string& peer_address, const std::string& why) {
    const auto held_back = throttle_.Admit(host_.clock().Now());
    if (!held_back) return;
    host_.log().Info("connection refused",
                     {{"peer", peer_address}, {"reason", why}, {"not_logged", *held_back}});
  }

 private:
  Host& host_;
  LogThrottle throttle_{1, absl::Seconds(10)};
};

}  // namespace troupe
