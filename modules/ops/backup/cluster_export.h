// ClusterExport: copies all that the shards of a running cluster store, as it is at one cut, for
// `troupe backup`.
//
// Used on the event loop of its client. Rules: docs/protocol.md P6.23. Source: the blocking
// checkpoint of Koo and Toueg, "Checkpointing and Rollback-Recovery for Distributed Systems", 1987.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/backup/stored_backup.h"
#include "troupe/runtime/task.h"

namespace troupe {

// For how long a cut may hold back answers. Two round trips to the nodes must fit into it.
inline constexpr absl::Duration kHoldLimitDefault = absl::Milliseconds(80);
inline constexpr absl::Duration kHoldLimitMax = absl::Seconds(5);

class ClusterExport {
 public:
  // `client` must have received a cluster map. It and `sink` outlive this object.
  ClusterExport(Client& client, BackupSink& sink, absl::Duration hold_limit = kHoldLimitDefault)
      : client_(client), sink_(sink), hold_limit_(hold_limit) {}

  // Begins again if a cut takes too long, or if a shard moves before it is copied. Rejects if that
  // happens again and again, or if a shard does not answer.
  Task<BackupInfo> Run();

 private:
  struct Shard {
    Epoch epoch = 0;
    uint64_t lineage = 0;
    friend auto operator<=>(const Shard&, const Shard&) = default;
  };
  struct Cut {
    std::map<ShardId, Shard> shards;
    std::pair<uint64_t, ShardId> newest_map;  // Its version, and a shard whose node has it.
  };

  Task<BackupInfo> Try();
  kj::Promise<void> Prepare();
  Task<Cut> MakeCut();
  kj::Promise<Cut> AskWorkers(ShardCalls::WriteExport write, absl::Duration limit);
  kj::Promise<void> RenewCut();
  Task<void> Copy(ShardId shard, Epoch epoch);

  Client& client_;
  BackupSink& sink_;
  const absl::Duration hold_limit_;
  std::optional<ShardCalls> calls_;
  uint64_t cut_ = 0;
  std::map<std::pair<Boot, uint32_t>, ShardId> workers_;  // One shard of each.
};

}  // namespace troupe
