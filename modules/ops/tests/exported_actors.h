// ExportedActors: keeps a backup in memory, and puts it into another cluster.
#pragma once

#include <map>
#include <vector>

#include "troupe/actors/client_access.h"
#include "troupe/ops/backup/cluster_export.h"
#include "troupe/ops/backup/cluster_restore.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/sim/cluster.h"

namespace troupe {

class ExportedActors final : private BackupSink {
 public:
  // Waits for no node, so that backups are also made in the midst of faults.
  Task<void> Take(Client& client, absl::Duration hold_limit = kHoldLimitDefault) {
    return TakeSlowly(client, {.hold_limit = hold_limit, .node_wait = {}}, {});
  }
  // Each page takes `page_time`, as in a slow pipe.
  Task<void> TakeSlowly(Client& client, ExportOptions options, absl::Duration page_time) {
    auto connecting = client.Connected(absl::Minutes(1));
    co_await connecting;
    timer_ = &ClientAccess(client).timer();
    page_time_ = page_time;
    ClusterExport exporting(client, *this, std::move(options));
    auto running = exporting.Run();
    info_ = co_await running;
  }
  void TakeFrom(sim::Cluster& cluster, Client& client) { cluster.Await(Take(client)); }
  StoredBackup backup() const {
    return {info_, [this](ShardId shard) -> StoredBackup::Pages {
              return [&pages = pages_.at(shard), next = size_t{0}]() mutable {
                return next < pages.size() ? std::optional(pages[next++]) : std::nullopt;
              };
            }};
  }
  // Leaves the cluster held.
  ClusterRestore::Outcome Restore(sim::Cluster& cluster, Client& client,
                                  RestoreOptions options = {}) const {
    cluster.Await(client.Connected(absl::Seconds(5)));
    const StoredBackup stored = backup();
    ClusterRestore restore(client, stored, std::move(options));
    return cluster.Await(restore.Run());
  }
  // Releases the cluster as the service.
  ClusterRestore::Outcome OfferTo(sim::Cluster& cluster, Client& client,
                                  RestoreOptions options = {}) const {
    const auto outcome = Restore(cluster, client, options);
    if (!options.only) cluster.Await(ClusterHold(client).ReleaseAsService());
    return outcome;
  }
  // Throws if an actor is refused.
  ClusterRestore::Outcome PutInto(sim::Cluster& cluster, Client& client,
                                  RestoreOptions options = {}) const {
    const auto outcome = OfferTo(cluster, client, std::move(options));
    KJ_REQUIRE(outcome.refused.empty(), outcome.refused.begin()->second.c_str());
    return outcome;
  }

 private:
  void Begin() override { pages_.clear(); }
  void Take(ShardId shard, const Updates& page) override { pages_[shard].push_back(page.Owned()); }
  void End(ShardId) override {}
  kj::Promise<void> Written() override {
    return page_time_ == absl::ZeroDuration() ? ReadyNow() : timer_->afterDelay(ToKj(page_time_));
  }

  kj::Timer* timer_ = nullptr;
  absl::Duration page_time_;
  std::map<ShardId, std::vector<Updates>> pages_;
  BackupInfo info_;
};

}  // namespace troupe
