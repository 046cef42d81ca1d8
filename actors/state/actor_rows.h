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

  Row Read(uint64_t id, Rows::IsSound is_sound = nullptr);
  Row Saved(uint64_t id) const;  // Ignores the changes of the running turn, and checks nothing.
  // A null `row` deletes the row. kUnchecked: Read() must check it like a row of the store.
  enum class Trust : uint8_t { kChecked, kUnchecked };
  void Set(uint64_t id, Row row, Trust trust = Trust::kChecked);
  Rows::Room CheckRoom() const;

  bool IsOnDiskOnly(uint64_t id) const;
  Row Keep(uint64_t id);  // Call it while the store has a row that was fetched, if it exists.
  // Forgets the cold rows that nobody else holds, if more than `bytes_max` of them may be here.
  void ForgetCold(size_t bytes_max);

  void Save();
  void Undo();
  RowChanges TakeChanges() { return std::exchange(saved_, {}); }

  TableSet tables() const { return tables_; }  // Those whose head row is saved.
  const RowChanges& unsaved() const { return unsaved_; }
  int64_t UnsavedGrowth() const;  // By how many bytes Save() would make all rows larger.
  const RowChanges& saved() const { return saved_; }  // What TakeChanges() would return.
  uint64_t writes() const { return writes_; }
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
  std::vector<uint64_t> unchecked_;  // Of unsaved_.
  // The rows that were read or saved. The bytes are shared with the shard's store.
  absl::flat_hash_map<uint64_t, Known> known_;
  size_t forget_at_ = 0;   // The size of known_ at which ForgetDeleted() is due.
  size_t cold_bytes_ = 0;  // By which known_ has grown since it last forgot cold rows.
  uint64_t writes_ = 0;
  bool news_ = false;
};

}  // namespace troupe
