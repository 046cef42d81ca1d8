// ClusterExport: copies all that the shards of a running cluster store, as it is at one cut, for
// `troupe backup`.
//
// Used on the event loop of its client. Rules: docs/protocol.md P6.23. Source: the blocking
// checkpoint of Koo and Toueg, "Checkpointing and Rollback-Recovery for Distributed Systems", 1987.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/backup/stored_backup.h"
#include "troupe/runtime/task.h"

namespace troupe {

// For how long a cut may hold back answers. Two round trips to the nodes must fit into it.
inline constexpr absl::Duration kHoldLimitDefault = absl::Milliseconds(80);
inline constexpr absl::Duration kHoldLimitMax = absl::Seconds(5);

// Returns an actor of each shard that can have other types than `left_out`. Throws FAILED if a copy
// of these shards would lack a type, because no node hosts it.
std::map<ShardId, ActorId> AddressesOfAllBut(const std::set<uint64_t>& left_out,
                                             const ClusterState& map);

struct ExportProgress {  // Of the present attempt.
  size_t shards = 0;
  size_t shards_copied = 0;
  uint64_t actors = 0;
  uint64_t bytes = 0;
};

struct ExportOptions {
  absl::Duration hold_limit = kHoldLimitDefault;
  // For how long after its first failure the backup begins again. A rolling restart must fit in.
  absl::Duration patience = absl::Hours(1);
  // For how long the next attempt waits for a node that has stopped. The node may have the only
  // replica of a blob, or be the only one that hosts a type.
  absl::Duration node_wait = absl::Minutes(2);
  bool without_memory_only = false;  // Leaves out the types that are marked `memory_only`.

  // The first and the last step of each attempt, for what is backed up beside the actors.
  std::function<kj::Promise<void>()> before_cut = [] { return ReadyNow(); };
  std::function<kj::Promise<void>()> after_actors = [] { return ReadyNow(); };
  std::function<void(const ExportProgress&)> on_progress = [](const ExportProgress&) {};
  std::function<void(const std::string& why)> on_retry = [](const std::string&) {};
};

class ClusterExport {
 public:
  // `client` must have received a cluster map. It and `sink` outlive this object.
  ClusterExport(Client& client, BackupSink& sink, ExportOptions options = {})
      : client_(client), sink_(sink), options_(std::move(options)) {}

  // A cut is kept by the primaries that have made it, so an attempt fails if a shard moves before
  // it is copied. The backup then waits until the cluster is calm, and begins again. Rejects if
  // that takes longer than its patience, or if attempts fail although the cluster does not change.
  Task<BackupInfo> Run();
  // After Run(): the types that `without_memory_only` has left out.
  const std::set<uint64_t>& left_out() const { return left_out_; }
  // Tells the shards that a backup is stored safely, for the metric of its age. Rejects if no shard
  // takes note of it.
  static Task<void> Record(Client& client, absl::Time made_at);

 private:
  struct Shard {
    Epoch epoch = 0;
    uint64_t lineage = 0;
    friend auto operator<=>(const Shard&, const Shard&) = default;
  };
  struct Cut {
    std::map<ShardId, Shard> shards;
    std::pair<uint64_t, ShardId> newest_map;  // Its version, and a shard whose node has it.
    uint32_t format_level = 1;                // Of that map.
    Restoration restoration;                  // Likewise.
    int64_t at_ms = 0;  // By the cluster's time. 0 if the nodes are too old to say it.
  };

  Task<void> AwaitCalm(SharedMap before, absl::Duration quiet, absl::Time late);
  Task<BackupInfo> Try();
  void ChooseShards();
  Task<BackupInfo> CopyActors();
  kj::Promise<void> Prepare();
  Task<Cut> MakeCut();
  kj::Promise<Cut> AskWorkers(ShardCalls::WriteExport write, absl::Duration limit);
  kj::Promise<void> RenewCut();
  Task<void> Copy(ShardId shard, Epoch epoch);

  Client& client_;
  BackupSink& sink_;
  const ExportOptions options_;
  ExportProgress progress_;
  std::optional<ShardCalls> calls_;
  std::set<uint64_t> left_out_;
  size_t missing_shards_ = 0;  // Memory-only ones that this attempt cannot copy.
  uint64_t cut_ = 0;
  std::map<std::pair<Boot, uint32_t>, ShardId> workers_;  // One shard of each.
};

}  // namespace troupe
