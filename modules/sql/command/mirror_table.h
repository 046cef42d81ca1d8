// MirrorTable: the table of an actor type, of one of its maps, or of the errors. MirrorSchemas: the
// types that get tables.
//
// Pure. Rules: modules/sql/README.md S2, S3.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "troupe/http/json/type_schema.h"
#include "troupe/ops/backup/stored_backup.h"
#include "troupe/sql/columns.h"

namespace troupe {

inline constexpr const char* kPointTable = "troupe_point";
inline constexpr const char* kColumnsTable = "troupe_columns";  // Only where a follower writes.

struct MirrorTable {
  static const MirrorTable& Errors();

  // Statements of SQLite.
  std::string CreateSql() const;
  std::string InsertSql() const;
  std::string IndexSql(const char* kind = "index") const;

  std::string name;
  const TypeSchema* type = nullptr;  // Null for the errors.
  const TypeSchema::StoredMap* map = nullptr;
  std::vector<SqlColumn> columns = {};
  // The index of the first column that has a part of the state or value. Those before it tell the
  // rows apart.
  size_t first_field = 0;
};

using TypeSchemas = std::vector<std::shared_ptr<const TypeSchema>>;
TypeSchemas SchemasOf(const BackupInfo& info);

struct MirrorSchemas {
  // Keeps those of the `wanted` names, or all if there are none. Throws UNIMPLEMENTED for a name
  // that none of the `types` has.
  static MirrorSchemas Choose(const std::vector<HostedType>& types, TypeSchemas schemas,
                              const std::vector<std::string>& wanted);
  std::vector<MirrorTable> LayOutTables() const;  // They borrow the schemas.

  TypeSchemas schemas;
  // A text like BackupInfo::lacks that names the types without a schema. Retired types do not
  // count, and neither do memory-only ones beside durable ones, which copies usually leave out.
  std::string lacks = {};
};

// Throws UNIMPLEMENTED, which tells a follower that trying again would not help.
[[noreturn]] void ThrowHopeless(const std::string& why);

}  // namespace troupe
