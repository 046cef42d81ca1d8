// Columns: how the fields of a schema and the entries of a map appear in SQL. The table in
// docs/guide/sql.md lists the rules.
//
// Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "capnp/schema.h"
#include "troupe/sql/database.h"
#include "troupe/state_map/tree/stored_maps.h"

namespace troupe {

// Declared types by which a printer knows more of a value than SQLite does.
inline constexpr std::string_view kBooleanColumn = "BOOLEAN";
inline constexpr std::string_view kJsonColumn = "JSON TEXT";

struct SqlColumn {
  enum class Kind : uint8_t {
    kAny,
    kMark,  // A Void. It is true if it is the member of a union that is set.
    kBoolean,
    kInteger,
    kUnsigned,  // Of 64 bits.
    kReal,
    kText,
    kTime,
    kDuration,
    kJson,
  };
  static Kind KindOf(capnp::Type type);
  // For the keys and the values of a map with this code, which is empty if it is not known.
  static Kind KindOfKeys(std::string_view code);
  static Kind KindOfValues(std::string_view code);

  std::string_view declared_type() const;
  std::string Declaration() const;  // The type, as `create table` needs it.
  // `json` is the value of the column's field, as json_message.h writes it.
  SqlValue FromJson(std::string_view json) const;

  std::string name;
  Kind kind = Kind::kAny;
};

// Bytes that SQL cannot have as a text are escaped, as in the keys that `troupe call` takes.
std::string SqlTextOf(std::string_view bytes);
// Also escapes what only looks like an escape, so that no two keys get the same text.
std::string SqlKeyOf(std::string_view bytes);
SqlValue SqlValueOf(const MapScalar& scalar);
SqlValue SqlValueOf(const std::vector<MapScalar>& key);  // A JSON array, if it has several parts.

// Names tables or columns. SQL ignores the case of letters, so a name that is taken in that sense
// gets a "_" at its end.
class SqlNames {
 public:
  std::string Take(std::string name);

 private:
  std::set<std::string> taken_;  // In lower case.
};

}  // namespace troupe
