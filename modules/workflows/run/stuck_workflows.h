// StuckWorkflows: tells `troupe status` and /metrics which workflows are stuck on one node.
//
// A stuck workflow is tried again at least every five minutes, so nothing needs to be stored: it
// counts from a failed attempt until it goes on, or its next attempt does not happen on this node.
//
// Thread-safe.
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/node_extension.h"
#include "troupe/metrics/metrics_text.h"
#include "troupe/runtime/host.h"

namespace troupe::workflows {

class StuckWorkflows final : public NodeExtension, public MetricsSource {
 public:
  explicit StuckWorkflows(Host& control) : control_(control) {}

  void Add(const std::string& actor, const std::string& id, absl::Time next_attempt);
  void Remove(const std::string& actor, const std::string& id);
  bool any() const { return any_; }  // Takes no lock.

 private:
  void AddStatus(StatusOfNode& status) const override;
  void AddMetrics(MetricsText& out) const override;
  size_t Count() const;  // Forgets those that are overdue. The caller holds the lock.

  Host& control_;
  mutable std::mutex mutex_;
  mutable std::map<std::pair<std::string, std::string>, absl::Time> next_attempts_;
  mutable std::atomic<bool> any_ = false;
};

}  // namespace troupe::workflows
