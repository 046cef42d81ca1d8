#include "troupe/sql/database.h"

#include <sqlite3.h>

#include <climits>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kj/common.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr int kSqlCacheKib = 64 << 10;  // Sorting takes as much again, and then uses files.
constexpr int kSqlBusyMs = 10'000;  // For another program that writes to the file, or recovers it.

[[noreturn]] void ThrowSqlError(sqlite3* connection) {
  const char* const path = sqlite3_db_filename(connection, "main");
  if (path != nullptr && *path != '\0')
    Throw(Failed(absl::StrCat(path, ": ", sqlite3_errmsg(connection))));
  const bool is_full = sqlite3_errcode(connection) == SQLITE_FULL;
  Throw(Failed(absl::StrCat(sqlite3_errmsg(connection),
                            is_full ? ": name a directory with more room in TMPDIR" : "")));
}

// `respelt` keeps the result if that is not a part of `bytes`.
std::string_view CollatedText(const void* bytes, int size, std::string& respelt) {
  constexpr size_t kDateLetters = 10;
  const std::string_view text(static_cast<const char*>(bytes), static_cast<size_t>(size));
  if (text.size() > kDateLetters && (text[kDateLetters] == 'T' || text.ends_with('Z'))) {
    std::string time(text);
    time[kDateLetters] = 'T';
    auto span = ParseSpan(ValueForm::kTime, time);
    if (!span) span = ParseSpan(ValueForm::kTime, time + "Z");
    if (span) return respelt = SqlTextOf(absl::UnixEpoch() + *span);
  }
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

int CompareSqlTimes(void*, int left_size, const void* left, int right_size, const void* right) {
  std::string one, other;
  return CollatedText(left, left_size, one).compare(CollatedText(right, right_size, other));
}

struct SqlBinder {
  int operator()(std::monostate) const { return sqlite3_bind_null(to, index); }
  int operator()(int64_t value) const { return sqlite3_bind_int64(to, index, value); }
  int operator()(double value) const { return sqlite3_bind_double(to, index, value); }
  int operator()(const std::string& value) const {
    return sqlite3_bind_text64(to, index, value.data(), value.size(), SQLITE_STATIC, SQLITE_UTF8);
  }

  sqlite3_stmt* to;
  int index;
};

struct UserRules {
  static int Judge(void* rules, int action, const char* first, const char* second, const char*,
                   const char*) {
    auto& self = *static_cast<UserRules*>(rules);
    if (action == SQLITE_TRANSACTION || action == SQLITE_SAVEPOINT) {
      self.refusal = "each statement is a transaction of its own here, and all see the same moment";
      return SQLITE_DENY;
    }
    const bool changes = action == SQLITE_INSERT || action == SQLITE_UPDATE ||
                         action == SQLITE_DELETE || action == SQLITE_DROP_TABLE;
    const char* const table = changes ? first : action == SQLITE_ALTER_TABLE ? second : nullptr;
    if (table == nullptr || !self.is_read_only(table)) return SQLITE_OK;
    self.refusal = absl::StrCat("the table ", table,
                                " is a copy, and SQL changes no actor: call a method instead");
    return SQLITE_DENY;
  }

  const SqlDatabase::IsReadOnly& is_read_only;
  std::string refusal = {};
};

}  // namespace

std::string InSqlSpelling(std::string time) {
  const size_t separator = time.find('T');
  if (separator == time.npos || !time.ends_with('Z')) return time;
  time[separator] = ' ';
  time.pop_back();
  return time;
}

std::string SqlTextOf(absl::Time time) {
  return InSqlSpelling(FormatSpan(ValueForm::kTime, time - absl::UnixEpoch()));
}

std::string QuotedSqlName(std::string_view name) {
  return absl::StrCat("\"", absl::StrReplaceAll(std::string(name), {{"\"", "\"\""}}), "\"");
}

bool IsCompleteSql(const std::string& sql) { return sqlite3_complete(sql.c_str()) != 0; }

// ---- SqlStatement

SqlStatement::SqlStatement(sqlite3_stmt* prepared) : prepared_(prepared, sqlite3_finalize) {}

bool SqlStatement::Next() {
  const int result = sqlite3_step(prepared_.get());
  if (result != SQLITE_ROW && result != SQLITE_DONE)
    ThrowSqlError(sqlite3_db_handle(prepared_.get()));
  return result == SQLITE_ROW;
}

std::vector<SqlRow> SqlStatement::Run(std::span<const SqlValue> parameters) {
  KJ_DEFER(sqlite3_reset(prepared_.get()));
  for (int index = 1; const SqlValue& value : parameters) {
    if (std::visit(SqlBinder{prepared_.get(), index++}, value) != SQLITE_OK)
      ThrowSqlError(sqlite3_db_handle(prepared_.get()));
  }
  std::vector<SqlRow> rows;
  while (Next()) {
    SqlRow& row = rows.emplace_back(static_cast<size_t>(columns()));
    for (int column = 0; SqlValue & value : row) value = ValueOf(column++);
  }
  return rows;
}

std::string_view SqlStatement::text() const { return sqlite3_sql(prepared_.get()); }
int SqlStatement::columns() const { return sqlite3_column_count(prepared_.get()); }

std::string SqlStatement::NameOf(int column) const {
  return sqlite3_column_name(prepared_.get(), column);
}

std::string_view SqlStatement::DeclaredTypeOf(int column) const {
  const char* const type = sqlite3_column_decltype(prepared_.get(), column);
  return type == nullptr ? "" : type;
}

SqlValue SqlStatement::ValueOf(int column) const {
  const int type = sqlite3_column_type(prepared_.get(), column);
  if (type == SQLITE_NULL) return {};
  if (type == SQLITE_INTEGER) return int64_t{sqlite3_column_int64(prepared_.get(), column)};
  if (type == SQLITE_FLOAT) return sqlite3_column_double(prepared_.get(), column);
  const auto* const first = static_cast<const char*>(sqlite3_column_blob(prepared_.get(), column));
  std::string bytes(first, first + sqlite3_column_bytes(prepared_.get(), column));
  return type == SQLITE_TEXT ? std::move(bytes) : absl::BytesToHexString(bytes);
}

// ---- SqlDatabase

SqlDatabase::SqlDatabase(const std::string& path) : connection_(nullptr, sqlite3_close_v2) {
  sqlite3* opened = nullptr;
  const int result =
      sqlite3_open_v2(path.c_str(), &opened,
                      SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, nullptr);
  connection_.reset(opened);
  if (result != SQLITE_OK) ThrowSqlError(opened);
  // Otherwise a misspelt column in double quotes would be taken for a text.
  sqlite3_db_config(opened, SQLITE_DBCONFIG_DQS_DML, 0, nullptr);
  sqlite3_db_config(opened, SQLITE_DBCONFIG_DQS_DDL, 0, nullptr);
  sqlite3_create_collation(opened, kTimeCollation, SQLITE_UTF8, nullptr, CompareSqlTimes);
  sqlite3_busy_timeout(opened, kSqlBusyMs);  // Each statement takes a lock, also a pragma.
  Run(absl::StrCat("pragma cache_size = -", kSqlCacheKib));
  if (path.empty()) return;
  Run("pragma journal_mode = wal");
  Run("pragma synchronous = normal");  // A loss of power may undo the last transactions, but whole.
  Run(absl::StrCat("pragma journal_size_limit = ", kSqlCacheKib << 10));
}

std::optional<SqlStatement> SqlDatabase::Prepare(std::string_view& sql) {
  if (sql.size() > INT_MAX || sql.find('\0') != sql.npos)
    Throw(Failed("expected SQL in UTF-8, got a text with a zero byte, such as UTF-16"));
  while (!sql.empty()) {
    sqlite3_stmt* prepared = nullptr;
    const char* rest = nullptr;
    if (sqlite3_prepare_v2(connection_.get(), sql.data(), static_cast<int>(sql.size()), &prepared,
                           &rest) != SQLITE_OK)
      ThrowSqlError(connection_.get());
    sql.remove_prefix(static_cast<size_t>(rest - sql.data()));
    if (prepared != nullptr) return SqlStatement(prepared);
  }
  return std::nullopt;
}

std::optional<SqlStatement> SqlDatabase::PrepareForUser(std::string_view& sql,
                                                        const IsReadOnly& is_read_only) {
  UserRules rules{is_read_only};
  sqlite3_set_authorizer(connection_.get(), UserRules::Judge, &rules);
  KJ_DEFER(sqlite3_set_authorizer(connection_.get(), nullptr, nullptr));
  try {
    return Prepare(sql);
  } catch (const kj::Exception&) {
    if (rules.refusal.empty()) throw;
    Throw(Failed(rules.refusal));
  }
}

SqlStatement SqlDatabase::Statement(std::string_view sql) {
  std::optional<SqlStatement> statement = Prepare(sql);
  if (!statement) Throw(Failed("expected a statement"));
  return *std::move(statement);
}

std::vector<SqlRow> SqlDatabase::Run(std::string_view sql, std::span<const SqlValue> parameters) {
  return Statement(sql).Run(parameters);
}

void SqlDatabase::Transact(const std::function<void()>& changes) {
  Run("begin immediate");
  KJ_ON_SCOPE_FAILURE(sqlite3_exec(connection_.get(), "rollback", nullptr, nullptr, nullptr));
  changes();
  Run("commit");
}

void SqlDatabase::Interrupt() { sqlite3_interrupt(connection_.get()); }

}  // namespace troupe
