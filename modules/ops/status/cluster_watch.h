// ClusterWatch: follows the status of a cluster, for the dashboard and for `troupe top`.
//
// As long as it exists, it asks every node for its status about three times per second. A node
// whose answers stay away for kSilent counts as silent, even if the cluster has not marked it
// down yet. For one event loop only.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/client.h"
#include "troupe/ops/status/call_rates.h"
#include "troupe/ops/status/cluster_log.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class ClusterWatch {
 public:
  // `host` and `log` must outlive this object. ClusterWatch adds the events that it sees to `log`.
  ClusterWatch(Host& host, ClientOptions client, ClusterLog& log);
  KJ_DISALLOW_COPY(ClusterWatch);

  // Resolves when there have been more than `seen` reports. There is a new one about every half
  // second, and at once if the cluster changes. The first one waits until a node can be reached.
  kj::Promise<void> After(uint64_t seen);
  uint64_t reports() const { return reports_; }  // How many reports there have been.

  // These functions return the newest values. Call them only if there has been a report.
  const StatusReport& report() const { return report_; }
  const CallRates& rates() const { return rates_; }
  const SharedMap& map() const { return map_; }

 private:
  struct Peer {
    NodeAnswer answer;  // The last one.
    Boot boot = 0;      // The process that is asked, according to the map.
    absl::Time asked = absl::InfinitePast();
    absl::Time heard;     // When the last answer came. At first, when the process was first asked.
    bool asking = false;  // A question is unanswered.
  };

  Task<void> Run();
  void Ask(const NodeEntry& node, absl::Time now);
  bool HasNews(absl::Time now);
  void Report(absl::Time now);

  Host& host_;
  Client client_;
  ClusterLog& log_;
  std::map<std::string, Peer> peers_;  // The key is the node's name.
  CallRates rates_;
  SharedMap map_;
  StatusReport report_;
  std::vector<std::string> silent_;  // The silent nodes of the newest report.
  absl::Time reported_ = absl::InfinitePast();
  uint64_t reports_ = 0;
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> waiting_;
  Tasks tasks_;
};

}  // namespace troupe
