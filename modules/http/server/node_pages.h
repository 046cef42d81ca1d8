// NodePages: what the HTTP interface asks the node about itself, for monitoring systems, load
// balancers and the dashboard.
//
// Used on the event loop of one worker. Promises reject with OVERLOADED after five seconds.
#pragma once

#include <string>

#include "kj/async.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class NodePages {
 public:
  explicit NodePages(WorkerSelf& worker) : worker_(worker) {}

  // Resolves to the figures of the whole node, in the text format of Prometheus.
  kj::Promise<std::string> Metrics();
  // Resolves to the reason why this node should get no requests now, or to an empty string.
  kj::Promise<std::string> WhyNotReady();
  const CallRights& rights() const { return worker_.rights; }
  const std::string& node() const { return worker_.introduction.node; }
  const std::string& cluster() const { return worker_.introduction.cluster_name; }
  const SharedMap& map() const { return worker_.map; }  // The newest cluster map, or null.

 private:
  template <typename T, typename Ask>
  kj::Promise<T> AskNode(Ask ask);

  WorkerSelf& worker_;
};

// Returns the figures of the node, for Metrics(). Called on the control loop.
kj::Promise<std::string> CollectMetrics(NodeSelf& node);
// Returns those of the figures that a node also has before it joins, or while all its workers are
// blocked. Called on the control loop.
std::string MetricsWithoutWorkers(NodeSelf& node);
inline constexpr char kMetricsType[] = "text/plain; version=0.0.4; charset=utf-8";

}  // namespace troupe
