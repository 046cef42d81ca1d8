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

// Returns a text like BackupInfo::lacks that names the types without a schema. Retired types do not
// count, and neither do memory-only ones beside durable ones, which copies usually leave out.
std::string LackOfSchemas(const std::vector<HostedType>& types, const TypeSchemas& schemas);
std::string JoinLacks(const std::string& one, const std::string& other);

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
  std::string lacks = {};      // Of LackOfSchemas().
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
  std::optional<SqlStatement> Parse(std::string_view& sql);
  void Fill(std::vector<MirrorTable*> tables);  // Those that are not filled yet.

  const MirrorSource source_;
  SqlDatabase database_;
  std::vector<MirrorTable> tables_;
  std::optional<MirrorSource::Copy> copy_;
};

}  // namespace troupe
