// ExportedActors: takes the actors of a ClusterExport, and puts them into another cluster.
#pragma once

#include <iterator>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "troupe/ops/backup/cluster_export.h"
#include "troupe/ops/backup/shard_export.h"
#include "troupe/sim/cluster.h"

namespace troupe {

class ExportedActors final : public ClusterExport::Receiver {
 public:
  void Begin(ShardId shard) override { of_shard_[shard].clear(); }
  void Take(ShardId shard, const Payload& page) override {
    capnp::FlatArrayMessageReader reader(page.words());
    auto actors = DecodeExport(reader.getRoot<wire::ExportAnswer>(), kBackupNow);
    for (const SharedExport& actor : actors.value()) {
      of_shard_[shard].push_back(actor);
      seen_.insert(actor->actor.type);
    }
  }
  // Unlike a ClusterExport of the caller's, this also keeps the outlines of the types.
  void TakeFrom(sim::Cluster& cluster, Client& client) {
    ClusterExport exporting(client, *this);
    cluster.Await(exporting.Run());
    types_ = exporting.types();
    std::erase_if(types_, [this](const HostedType& type) { return !seen_.contains(type.id); });
  }
  ClusterRestore::Backup backup(std::string name = "the backup") const {
    return {std::move(name), of_shard_.size(),
            [this](size_t part) {
              return std::next(of_shard_.begin(), static_cast<ptrdiff_t>(part))->second;
            },
            types_};
  }
  // Throws if an actor is refused.
  void PutInto(sim::Cluster& cluster, Client& client) const {
    cluster.Await(client.Connected(absl::Seconds(5)));
    ClusterRestore restore(client);
    const auto outcome = cluster.Await(restore.Run(backup()));
    KJ_REQUIRE(outcome.refused.empty(), outcome.refused.front().c_str());
  }

 private:
  std::map<ShardId, std::vector<SharedExport>> of_shard_;
  std::set<uint64_t> seen_;
  std::vector<HostedType> types_;
};

}  // namespace troupe
