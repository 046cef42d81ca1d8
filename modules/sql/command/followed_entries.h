// FollowedEntries: the raw actors and pages of one point of an archive, by which the changes of a
// step become changes of rows (modules/sql/README.md S6).
//
// They have the secrets, so they are in a temporary database without a name. For one thread. All
// functions block, and throw FAILED.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "copy_target.h"
#include "table_filler.h"
#include "troupe/ops/backup/open_savepoints.h"

namespace troupe {

class FollowedEntries {
 public:
  // The tables and the judges outlive this object.
  FollowedEntries(const StoredBackup& point, const std::vector<const MirrorTable*>& tables,
                  const SavepointJudges& judges, size_t key_bytes_max);

  // Reads `changes`, and then calls `pass_on`, which may call ReadRows(). If anything throws, the
  // entries stay as they were.
  void Step(const StoredBackup& changes, const std::function<void()>& pass_on);
  void ReadRows(TakeRowChange take);  // Those that the step changes.

 private:
  enum class Side : uint8_t { kBefore, kAfter };
  using Rows = std::vector<std::pair<const MirrorTable*, SqlRow>>;

  void ForEachNeeded(const StoredBackup& backup,
                     absl::FunctionRef<void(const std::string& id, const SqlValue& value)> take);
  SqlValue Find(const std::string& id);
  Row Shown(Side side, ShardId shard, const ActorId& id);
  void CompareRows(absl::FunctionRef<void(Side)> fill, TakeRowChange take);
  void CompareMaps(ShardId shard, const ActorId& owner, const std::set<uint64_t>& changed,
                   TakeRowChange take);

  const SavepointJudges& judges_;
  // The table `entries` has the present values. During a step, `former` has those before it.
  SqlDatabase database_;
  SqlStatement find_, find_former_;
  OpenSavepoints savepoints_;
  OpenSavepoints::Undone undone_before_, undone_after_;
  Rows filled_;
  TableFiller filler_;  // Adds to filled_.
};

}  // namespace troupe
