// SettledBackup: shows a backup without half transactions.
//
// A cut may fall between the moments at which the participants of a transaction learn its outcome.
// So an actor with a savepoint shows its tentative changes if the backup has the letter that makes
// them final, and its savepoint otherwise (modules/sql/README.md S4).
//
// Blocks, and throws what the backup throws. It keeps the savepoints in memory, as the nodes did.
#pragma once

#include <functional>
#include <map>

#include "absl/functional/function_ref.h"
#include "troupe/actors/activation/savepoint.h"
#include "troupe/actors/channels/letter.h"
#include "troupe/ops/backup/stored_backup.h"

namespace troupe {

// For each module that holds savepoints: says whether a letter to an actor with such a savepoint
// will make its changes final.
using SavepointJudges = std::map<TableId, std::function<bool(const Letter&, const Savepoint&)>>;

class SettledBackup {
 public:
  // Reads the rows of the backup once. Throws FAILED if a savepoint has no judge.
  SettledBackup(StoredBackup backup, const SavepointJudges& judges);

  const BackupInfo& info() const { return backup_.info; }
  // Passes the rows and actors of a shard in the order of their ids.
  void Read(ShardId shard, absl::FunctionRef<void(const ActorUpdate& image)> take) const;

 private:
  const StoredBackup backup_;
  // What an undo would put back. Null stands for a row that it would delete.
  std::map<ShardId, std::map<ActorId, Row>> undone_;
};

}  // namespace troupe
