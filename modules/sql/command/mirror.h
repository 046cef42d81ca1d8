// Mirror: the actors of one moment as tables of SQLite (modules/sql/README.md).
//
// All tables exist from the start, so that a faulty statement fails before anything is copied. A
// table is filled when a statement first names it.
//
// For one thread. Errors: FAILED.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mirror_table.h"
#include "troupe/ops/backup/settled_backup.h"
#include "troupe/sql/database.h"

namespace troupe {

struct MirrorSource {
  struct Copy {
    SettledBackup backup;
    std::set<uint64_t> left_out = {};  // Types whose actors it lacks, though they may have some.
  };

  MirrorSchemas types;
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
  const MirrorTable* FindTable(std::string_view name) const;
  std::string AdviceOn(const std::string& error) const;
  std::optional<SqlStatement> Parse(std::string_view& sql);
  void Fill(std::vector<const MirrorTable*> tables);  // Those that are not filled yet.

  const MirrorSource source_;
  SqlDatabase database_;
  const std::vector<MirrorTable> tables_;
  std::set<const MirrorTable*> filled_;  // Also those that are left out.
  std::optional<MirrorSource::Copy> copy_;
};

}  // namespace troupe
