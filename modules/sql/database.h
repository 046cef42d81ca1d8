// SqlDatabase, SqlStatement: a database of SQLite, and a prepared statement.
//
// For one thread. Errors: FAILED, with SQLite's words.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/time/time.h"

struct sqlite3;
struct sqlite3_stmt;

namespace troupe {

using SqlValue = std::variant<std::monostate, int64_t, double, std::string>;  // The first is NULL.
using SqlRow = std::vector<SqlValue>;

// The collation of the columns with times. Here it also takes '2030-01-31T12:00:00Z' for the time
// that it is. It replaces one that is built into SQLite, so other programs can use the same tables.
inline constexpr const char* kTimeCollation = "RTRIM";

// Spells a time of RFC 3339 in UTC as SQLite's datetime() does. Such texts sort like their times,
// also if only one of them has a fraction of a second.
std::string InSqlSpelling(std::string time);
std::string SqlTextOf(absl::Time time);
std::string QuotedSqlName(std::string_view name);
// Returns true if `sql` ends with a whole statement and its semicolon.
bool IsCompleteSql(const std::string& sql);

class SqlStatement {
 public:
  explicit SqlStatement(sqlite3_stmt* prepared);  // Owns it.

  bool Next();  // Goes to the next row of the result. Returns false at the end.
  // Runs the statement with a value for each of its parameters, and returns its few rows. May be
  // repeated.
  std::vector<SqlRow> Run(std::span<const SqlValue> parameters);

  std::string_view text() const;
  int columns() const;
  std::string NameOf(int column) const;
  std::string_view DeclaredTypeOf(int column) const;  // Empty for an expression.
  SqlValue ValueOf(int column) const;                 // A blob is given in hexadecimal digits.

 private:
  std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)> prepared_;
};

class SqlDatabase {
 public:
  // What exceeds its cache goes into a file without a name, in TMPDIR or /var/tmp.
  SqlDatabase() : SqlDatabase("") {}
  // Opens a file, which other programs may read meanwhile.
  explicit SqlDatabase(const std::string& path);

  // Removes the first statement from `sql`. Returns nothing if only blanks and comments are left.
  std::optional<SqlStatement> Prepare(std::string_view& sql);
  // Like Prepare(), but refuses a statement that would change a table for which `is_read_only` is
  // true, or that begins or ends a transaction.
  using IsReadOnly = std::function<bool(std::string_view table)>;
  std::optional<SqlStatement> PrepareForUser(std::string_view& sql, const IsReadOnly& is_read_only);
  // These two take exactly one statement.
  SqlStatement Statement(std::string_view sql);
  std::vector<SqlRow> Run(std::string_view sql, std::span<const SqlValue> parameters = {});
  // If `changes` throws, nothing has changed.
  void Transact(const std::function<void()>& changes);
  void Interrupt();  // Makes the running statement fail. May be called by a signal handler.

 private:
  std::unique_ptr<sqlite3, int (*)(sqlite3*)> connection_;
};

}  // namespace troupe
