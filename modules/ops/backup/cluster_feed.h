// ClusterFeed: reads the changes of a running cluster, and makes cuts, for `troupe archive`.
//
// It touches no file, so that the simulator can run it. Used on the event loop of its client.
// Rules: modules/archive/README.md A3 to A6.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/ops/backup/feed_place.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/backup/stored_backup.h"
#include "troupe/runtime/task.h"

namespace troupe {

struct ShardPosition {
  uint64_t lineage = 0;
  Version batch = {};
  bool has_losses = false;  // Some of its records are damaged on all replicas.
  friend bool operator==(const ShardPosition&, const ShardPosition&) = default;
};

// What is known of a cut beside its entries.
struct CutHead {
  absl::Time at = {};  // The cluster's time, in whole milliseconds. It rises from cut to cut.
  Id128 cluster = {};
  uint64_t generation = 0;
  std::map<ShardId, ShardPosition> shards = {};
  std::string loss = {};  // What the cluster has lost since the cut before. Usually empty.
  uint32_t format_level = 1;
  Restoration restoration = {};
  std::vector<HostedType> types = {};
};

// Takes the entries of the shards (merged_shard.h). At a cut, a shard is its last scan, or else its
// state at the cut before, with all *runs* of changes laid over it in order. That includes the runs
// which have come during the scan.
class FeedSink {
 public:
  virtual void BeginScan(ShardId shard) = 0;  // All that has come for the shard is void.
  virtual void BeginRun(ShardId shard) = 0;
  // The pages of a scan, and those of a run, are sorted. They are only borrowed.
  virtual void TakeScanned(ShardId shard, const Updates& page) = 0;
  virtual void TakeChanges(ShardId shard, const Updates& page) = 0;

 protected:
  ~FeedSink() = default;
};

enum class FedShards : uint8_t { kDurable, kAll };

class ClusterFeed {
 public:
  // `client` must have received a cluster map. It and `sink` outlive this object. The feed goes on
  // from `last`, if that has shards. If the sink throws, make a new feed.
  ClusterFeed(Client& client, FeedSink& sink, FedShards which, CutHead last = {});

  // Reads the changes, and goes on with open scans for about a second. Rejects if a shard cannot
  // be read. That loses nothing, so call it again.
  Task<void> Read();
  size_t open_scans() const { return scans_.size(); }
  // Returns why no cut may follow the last Read() at once, or an empty string if one may.
  std::string WhyNoCut() const;
  // The sink has all entries of the cut when this resolves. Rejects if the cut is void, which loses
  // nothing either.
  Task<CutHead> Cut();

  struct Counts {
    uint64_t scans = 0;
    uint64_t holds = 0;
    absl::Duration held = {};  // The sum of the longest hold of each cut.
  };
  const Counts& counts() const { return counts_; }

 private:
  struct WorkerRoute {
    std::vector<ShardId> shards;  // The first one gets the requests.
  };
  using WriteRequest = std::function<void(wire::FeedRequest::Builder)>;
  using Answers = std::vector<Payload>;

  absl::Time Now() const;
  void ChooseShards();
  kj::Promise<Payload> Ask(ShardId shard, std::span<const ShardId> places,
                           const WriteRequest& write, absl::Duration limit);
  kj::Promise<void> ForEachWorker(const std::function<kj::Promise<void>(const WorkerRoute&)>& work);
  Task<void> TakeReading(const WorkerRoute& worker, uint64_t reading, kj::Promise<Payload>& first);
  bool TakeShard(wire::FeedAnswer::Shard::Reader in);
  void TakeChanges(ShardId shard, capnp::Data::Reader bytes);
  Task<void> ReadWorkers();
  Task<bool> FindNewerMap();
  Task<void> CatchUp(ShardId shard);
  Task<void> Scan(ShardId shard, absl::Time until);
  Task<void> Confirm();
  std::string LossSinceLastCut() const;

  Client& client_;
  FeedSink& sink_;
  const FedShards which_;
  CutHead last_;
  uint64_t generation_;
  uint64_t types_version_ = 0;  // Of the map from which last_.types are.

  SharedMap map_;  // By which the shards and the workers were chosen.
  std::optional<ShardCalls> calls_;
  std::vector<WorkerRoute> workers_;
  std::map<ShardId, FeedPlace> places_;
  std::map<ShardId, ActorId> scans_;   // The first entry that each open scan has not read.
  std::map<ShardId, Version> behind_;  // Where each of these shards was when it said so.
  std::set<ShardId> with_losses_;
  std::optional<ShardId> absent_;  // A shard that its worker in map_ has not served.

  std::optional<absl::Duration> last_read_;       // How long the workers took, if it was complete.
  absl::Duration longest_hold_;                   // Of the present cut.
  absl::Time holds_paid_ = absl::InfinitePast();  // When the holds so far are within their share.
  absl::Time last_cut_ = absl::InfinitePast();
  Counts counts_;
};

}  // namespace troupe
