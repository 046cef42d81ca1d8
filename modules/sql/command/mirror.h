// Mirror: the actors of one moment as tables of SQLite (modules/sql/README.md).
//
// All tables exist from the start, so that a faulty statement fails before anything is copied. A
// table is filled when a statement first names it.
//
// For one thread. Errors: FAILED.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/http/json/type_schema.h"
#include "troupe/ops/backup/settled_backup.h"
#include "troupe/sql/columns.h"
#include "troupe/sql/database.h"

namespace troupe {

using TypeSchemas = std::vector<std::shared_ptr<const TypeSchema>>;

// The table of an actor type, or of one of its maps.
struct MirrorTable {
  std::string name;
  const TypeSchema* type = nullptr;
  const TypeSchema::StoredMap* map = nullptr;
  std::vector<SqlColumn> columns = {};
  size_t first_field = 0;  // The index of the first column that has a part of the state or value.
  bool is_filled = false;
};

struct MirrorSource {
  struct Copy {
    SettledBackup backup;
    std::set<uint64_t> left_out = {};  // Types whose actors it lacks, though they may have some.
  };

  TypeSchemas schemas;
  std::function<Copy()> copy;  // Called when a table is first filled.
  // Says how many shards have been read, and how many rows they had.
  std::function<void(size_t shards, size_t all, uint64_t rows)> on_progress = [](auto...) {};
  // Gets what makes results incomplete or misleading.
  std::function<void(const std::string&)> on_warning = [](const std::string&) {};
};

class Mirror {
 public:
  explicit Mirror(MirrorSource source);

  // Removes the first statement from `sql`, and fills the tables that it needs. Returns nothing if
  // there is none.
  std::optional<SqlStatement> Prepare(std::string_view& sql);
  // Writes all tables into a new file, which only its owner may read.
  void SaveAs(const std::string& path);
  const BackupInfo& info();  // Makes the copy if there is none yet.
  void Interrupt() { database_.Interrupt(); }

  const std::vector<MirrorTable>& tables() const { return tables_; }

 private:
  void AddTable(SqlNames& names, const TypeSchema& type, const TypeSchema::StoredMap* map);
  const MirrorTable* FindTable(std::string_view name) const;
  std::string AdviceOn(const std::string& error) const;
  void Fill(const std::vector<MirrorTable*>& tables);

  const MirrorSource source_;
  SqlDatabase database_;
  std::vector<MirrorTable> tables_;
  std::optional<MirrorSource::Copy> copy_;
};

}  // namespace troupe
