// OpenSavepoints: the actors that have tentative changes at a cut, and what they show instead
// (modules/sql/README.md S4). It can go on from cut to cut, and then reads only the changes.
//
// Blocks, and throws what the backup throws. A copy shares the bytes of the rows.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "troupe/ops/backup/settled_backup.h"

namespace troupe {

class OpenSavepoints {
 public:
  // What an undo would put back. Null stands for a row that it would delete.
  using Undone = std::map<ShardId, std::map<ActorId, Row>>;

  // `changes` is a whole backup at first. Later it has only the shards, entries, tombstones and
  // pieces that lead to the next cut. Throws FAILED if a savepoint has no judge.
  void Apply(const StoredBackup& changes, const SavepointJudges& judges);
  Undone undone() const;

 private:
  struct Tentative {
    ActorRows AsRows() const;

    ShardId shard = 0;
    std::map<uint64_t, Row> stored = {};  // Only the rows of its savepoint.
    std::shared_ptr<const Savepoint> savepoint = nullptr;
    bool is_final = false;  // A log has had the letter that says so.
  };

  void ReadRows(const StoredBackup& changes);

  std::map<ActorId, Tentative> actors_;
};

}  // namespace troupe
