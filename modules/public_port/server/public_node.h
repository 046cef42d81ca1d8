// PublicNode: listens on the public port of a node, and deals the connections out to its workers.
//
// The port opens before the node has joined a cluster, so that a load balancer gets an answer. The
// workers get their PublicServers with the first cluster map. Until then, and whenever no worker
// can take a connection, this object answers it.
//
// Used on the control loop.
#pragma once

#include <cstddef>
#include <map>
#include <memory>

#include "troupe/actors/node/readiness_source.h"
#include "troupe/actors/node_extension.h"
#include "troupe/metrics/metrics_text.h"
#include "troupe/public_port/server/public_server.h"
#include "troupe/public_port/users/node_users.h"

namespace troupe {

class PublicNode final : public NodeExtension, public MetricsSource, public ReadinessSource {
 public:
  // Both arguments outlive this object. Throws FAILED, naming the setting, if it cannot listen.
  PublicNode(NodeSelf& node, const PublicPortOptions& options);

  void OnMap(const SharedMap& map, const Introduction& self) override;
  kj::Promise<void> Drain() override;
  void Stop() override { serves_ = false; }
  void AddStatus(StatusOfNode& status) const override;
  std::string WhyNotReady() const override;
  void AddMetrics(MetricsText& out) const override;

 private:
  Task<void> AcceptAll();
  void HandOver(Accepted accepted);
  void TurnAway(Accepted accepted, const Refusal& refusal);
  // Runs `work` on that worker's loop, unless the worker has stopped by then.
  void Post(size_t worker, kj::Function<void(PublicSlot&)> work);
  size_t ConnectionsMax() const;
  Task<void> Watch();
  void CountTurnedAway();
  std::string WhoIsTurnedAway() const;  // For `troupe status`. Empty if nobody is.

  NodeSelf& node_;
  Host& host_;
  NodeUsers users_;
  const std::shared_ptr<PublicShared> shared_;
  Refusals refusals_{host_, shared_->refused};
  kj::Own<Listener> listener_;
  bool serves_ = false;  // The workers have their servers.
  bool drains_ = false;
  std::string why_not_ready_;  // What was logged last.
  size_t last_worker_ = 0;
  uint64_t other_files_ = 0;  // About how many file descriptors the rest of the process holds.
  Shares being_told_;         // The connections that are being told why they get no seat.
  RateTable told_;            // By address.
  struct Episode {
    uint64_t before = 0, count = 0;  // Of refusals for one reason: when it began, and now.
    absl::Time last = absl::InfinitePast();
  };
  std::map<PublicReason, Episode> turned_away_;
  Tasks tasks_{host_.log(), "a task of the public port has failed"};
};

}  // namespace troupe
