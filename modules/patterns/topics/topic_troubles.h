// TopicTroubles: tells `troupe status` and /metrics which topics of one node are held up by a
// subscriber, and which subscribers have missed messages.
//
// Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/node_extension.h"
#include "troupe/metrics/metrics_text.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

class TopicTroubles final : public NodeExtension, public MetricsSource {
 public:
  // The arguments `topic` and `subscriber` are names of actors, such as "Mailer/m".
  struct Slowest {
    std::string subscriber;
    uint64_t behind = 0;  // Messages.
    size_t others = 0;    // So many more subscribers hold the topic up.
  };
  void NoteHeldUp(const std::string& topic, Slowest slowest);
  void NoteFree(const std::string& topic);
  // Also writes to the log of `host`, which is the caller's event loop.
  void NoteGap(Host& host, const std::string& topic, const std::string& subscriber, uint64_t count);

 private:
  void AddStatus(StatusOfNode& status) const override;
  void AddMetrics(MetricsText& out) const override;

  mutable std::mutex mutex_;
  std::map<std::string, Slowest> held_up_;  // At most one entry for each active topic.
  uint64_t missed_ = 0;
  std::string last_gap_;
  absl::Time last_gap_at_ = absl::InfinitePast();
  LogThrottle gap_warnings_{10, absl::Seconds(10)};
};

}  // namespace troupe
