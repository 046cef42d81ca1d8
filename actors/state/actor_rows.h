// ActorRows: the rows of all tables of one actor, as its running turn sees them (docs/protocol.md
// P6.26). Rows are named by their ids (names/row_id.h).
//
// Does no I/O. Not thread-safe. A row that a turn writes passes through these steps:
//   Set()          The running turn sees the row. Undo() takes the change back.
//   Save()         The turn has succeeded. The change stays.
//   TakeChanges()  The row goes into a batch, as a part of the actor's change.
// The shard's store has the row only once this batch is made. So ActorRows remembers the rows that
// it has saved, and asks the store only for rows that it does not know yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/state/row_changes.h"

namespace troupe {

class ActorRows {
 public:
  using Stored = std::function<Row(uint64_t id)>;  // Reads the shard's store.

  // `tables` are those in which the store has rows of the actor. `partial` says whether the store
  // may lack cold rows.
  ActorRows(
      TableSet tables, Stored stored, std::function<bool()> partial = [] { return false; })
      : tables_(tables), stored_(std::move(stored)), partial_(std::move(partial)) {}

  // Returns the row as the running turn sees it, or null if it does not exist or `is_sound` rejects
  // it. Each stored row is checked only once.
  Row Read(uint64_t id, Rows::IsSound is_sound = nullptr);
  Row Saved(uint64_t id) const;  // Ignores the changes of the running turn, and checks nothing.
  enum class Trust : uint8_t { kChecked, kUnchecked };
  // A null `row` deletes the row. With kUnchecked, Read() checks the row once it is saved, as it
  // does a row from the store.
  void Set(uint64_t id, Row row, Trust trust = Trust::kChecked);
  // Deletes a row that exists, although the store may have it only on disk.
  void DeleteUnread(uint64_t id);
  Rows::Room CheckRoom() const;

  // Returns true if this is a cold row that must be fetched from the disk before it is read
  // (P3.29).
  bool IsOnDiskOnly(uint64_t id) const;
  // Remembers a row that the store has just read from the disk, and may evict again. Returns the
  // row, or null if it does not exist.
  Row Keep(uint64_t id);
  // Forgets the cold rows that nobody but the store holds, if more than `bytes_max` of them have
  // come since the last time. Returns true in that case. Rows that wait for a batch count again.
  bool ForgetCold(size_t bytes_max);

  void Save();
  void Undo();
  RowChanges TakeChanges() { return std::exchange(saved_, {}); }

  TableSet tables() const { return tables_; }  // The tables whose head row is saved.
  const RowChanges& unsaved() const { return unsaved_; }
  int64_t UnsavedGrowth() const;  // By how many bytes Save() would make all rows larger.
  // The *weight* of a row is about the memory that it takes while its actor is active. Cold rows
  // and the rows of a savepoint have none.
  static int64_t WeightOf(uint64_t id, const Row& row);
  int64_t UnsavedWeight() const;  // How much weight Save() would add. May be negative.
  int64_t saved_weight() const { return saved_weight_; }  // What all calls of Save() have added.
  size_t UnsavedNewColdRows() const;
  const RowChanges& saved() const { return saved_; }  // What TakeChanges() would return.
  uint64_t writes() const { return writes_; }  // Rises whenever the turn's view of a row changes.
  // Returns true if Save() has saved anything since the last call.
  bool TakeNews() { return std::exchange(news_, false); }

 private:
  struct Known {
    Row row;
    bool checked = true;
  };
  void Know(uint64_t id, Known known);
  void ForgetDeleted();

  TableSet tables_;
  const Stored stored_;
  const std::function<bool()> partial_;
  RowChanges unsaved_;
  RowChanges saved_;
  std::vector<uint64_t> unchecked_;  // The rows of unsaved_ that were set as kUnchecked.
  // The rows that were read or saved. The bytes are shared with the shard's store.
  absl::flat_hash_map<uint64_t, Known> known_;
  size_t forget_at_ = 0;   // The size of known_ at which ForgetDeleted() is due.
  size_t cold_bytes_ = 0;  // The growth of the cold rows in known_ since they were last forgotten.
  int64_t saved_weight_ = 0;
  uint64_t writes_ = 0;
  bool news_ = false;
};

}  // namespace troupe
