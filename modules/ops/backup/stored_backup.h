// StoredBackup: all that the shards of a cluster have stored at one cut, wherever it is kept.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/actors/replication/actor_update.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/restoration.h"

namespace troupe {

struct BackupInfo {
  Id128 id = {};  // Random.
  Id128 cluster = {};
  absl::Time made_at = {};
  std::map<ShardId, uint64_t> lineages = {};  // Of all its shards.
  std::vector<HostedType> types = {};         // With the outlines that its actors need.
  uint32_t format_level = 1;                  // That of its cluster at the cut.
  Restoration restoration = {};               // Likewise.
  // Empty if the backup is whole. Otherwise a text such as "it lacks the actors of 3 lost shards".
  std::string lacks = {};
  // The encoded schemas of its types, for programs that read it without a cluster. A backup of
  // 1.0.0-rc.1 has none.
  std::vector<std::string> schemas = {};
};

struct StoredBackup {
  // Returns the next actors and rows of a shard, in the order of their ids, or nothing at the end.
  // Throws kj::Exception if they cannot be read.
  using Pages = std::function<std::optional<Updates>()>;

  BackupInfo info;
  std::function<Pages(ShardId)> open;
};

// Takes a backup while it is made. The pages of several shards come in turns.
class BackupSink {
 public:
  virtual void Begin() = 0;  // Called for each attempt. What came before is void.
  virtual void Take(ShardId shard, const Updates& page) = 0;  // The page is only borrowed.
  virtual void End(ShardId shard) = 0;
  // Resolves when all that was taken has left the memory. Once it has rejected, it always does.
  virtual kj::Promise<void> Written() { return kj::READY_NOW; }

 protected:
  ~BackupSink() = default;
};

}  // namespace troupe
