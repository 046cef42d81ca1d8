// ExportedActors: takes the actors of a ClusterExport, and puts them into another cluster.
#pragma once

#include <map>
#include <vector>

#include "troupe/actors/export/cluster_export.h"
#include "troupe/actors/replication/shard_export.h"
#include "troupe/sim/cluster.h"

namespace troupe {

class ExportedActors final : public ClusterExport::Receiver {
 public:
  void Begin(ShardId shard) override { of_shard_[shard].clear(); }
  void Take(ShardId shard, const Payload& page) override {
    capnp::FlatArrayMessageReader reader(page.words());
    auto actors = DecodeExport(reader.getRoot<wire::ExportAnswer>(), absl::Now());
    for (const SharedUpdate& actor : actors.value()) of_shard_[shard].push_back(actor);
  }
  void PutInto(sim::Cluster& cluster, Client& client) const {
    auto origin = client.Origin();
    for (const auto& [shard, actors] : of_shard_) {
      for (const ExportedActor& actor : SplitByActor(actors)) {
        cluster.Await(ImportActor(*origin, actor, absl::Now()));
      }
    }
  }

 private:
  std::map<ShardId, std::vector<SharedUpdate>> of_shard_;
};

}  // namespace troupe
