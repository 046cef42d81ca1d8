// RowChanges: the rows of an actor that were written or deleted, by their ids (names/row_id.h).
//
// Plain data. The bytes of a row never change, so all parts of a node share them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>

#include "troupe/actors/rows.h"

namespace troupe {

// Sets `row` to these bytes. Reuses the row's memory if the size is the same and nobody else holds
// it.
inline void Overwrite(Row& row, std::string_view bytes) {
  // A short string has its bytes inside the constant string object, so they must not be
  // overwritten.
  if (row.use_count() == 1 && row->size() == bytes.size() &&
      bytes.size() > std::string().capacity()) {
    bytes.copy(const_cast<char*>(row->data()), bytes.size());
  } else {
    row = std::make_shared<const std::string>(bytes);
  }
}

class RowChanges {
 public:
  // A null `row` deletes the row.
  void Set(uint64_t id, Row row) {
    Row& slot = rows_[id];
    bytes_ = bytes_ - SizeOfRow(slot) + SizeOfRow(row);
    slot = std::move(row);
  }
  // Adds the changes that were made before these ones. The time that this takes does not depend on
  // the size of `older`.
  void Merge(RowChanges older) {
    if (older.empty()) return;
    for (auto& [id, row] : rows_) older.Set(id, std::move(row));
    *this = std::move(older);
  }

  const std::map<uint64_t, Row>& list() const { return rows_; }
  bool empty() const { return rows_.empty(); }
  size_t bytes() const { return bytes_; }

 private:
  std::map<uint64_t, Row> rows_;
  size_t bytes_ = 0;
};

}  // namespace troupe
