// WorkflowMetrics: tells /metrics how the workflows of one node have ended, and tells it and
// `troupe status` which ones are stuck.
//
// A stuck workflow is tried again at least every five minutes, so nothing needs to be stored: it
// counts from a failed attempt until it goes on, or its next attempt does not happen on this node.
//
// Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <tuple>

#include "absl/time/time.h"
#include "troupe/actors/node_extension.h"
#include "troupe/actors/type_table.h"
#include "troupe/metrics/metrics_text.h"
#include "troupe/runtime/host.h"
#include "troupe/workflows/run/history.h"

namespace troupe::workflows {

class WorkflowMetrics : public NodeExtension, public MetricsSource {
 public:
  WorkflowMetrics(Host& control, const TypeTable& types);

  // Call this once for each workflow that has ended. Takes no lock.
  void CountEnd(const ActorType& type, const Record& record, const Histories& histories,
                const std::string& id);
  // Call this when a workflow that was running gets stuck. Takes no lock.
  void CountStuck(const ActorType& type, const Record& record);

  void AddStuck(const std::string& actor, const std::string& id, absl::Time next_attempt);
  void RemoveStuck(const std::string& actor, const std::string& id);
  bool any_stuck() const { return any_; }  // Takes no lock.

 private:
  enum End : uint8_t { kCompleted, kDeclaredError, kFailed, kCancelled, kEnds };
  struct Counts {
    std::string type;
    std::string method;
    std::array<std::atomic<uint64_t>, kEnds> ends = {};
    std::atomic<uint64_t> failed_compensations = 0;
    std::atomic<uint64_t> got_stuck = 0;
  };

  void AddStatus(StatusOfNode& status) const override;
  void AddCounts(StatusOfNode& status) const;
  void AddMetrics(MetricsText& out) const override;
  size_t Count() const;  // Forgets those that are overdue. The caller holds the lock.

  Host& control_;
  // By type, interface and method. All are there from the start, because Prometheus sees no
  // increase in the first value of a series.
  std::map<std::tuple<uint64_t, uint64_t, uint16_t>, Counts> counts_;
  mutable std::mutex mutex_;
  mutable std::map<std::pair<std::string, std::string>, absl::Time> next_attempts_;
  mutable std::atomic<bool> any_ = false;
};

}  // namespace troupe::workflows
