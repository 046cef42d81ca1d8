#include "postgres_copy.h"

#include <array>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "postgres_connection.h"
#include "result_printer.h"
#include "sql_copy.h"
#include "troupe/ops/backup/block_file.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kCopiedAtOnce = 1 << 20;
// PostgreSQL allows 2,704 bytes in an index, and 63 in a name, to which SqlNames may add.
constexpr size_t kIndexedBytesMax = 2600;
constexpr size_t kNameBytesMax = 58;

// With the keepalives, the server soon ends the transaction of a machine that is lost.
constexpr const char* kBeginStep = R"(
    begin isolation level read committed;
    set local timezone = 'UTC'; set local client_min_messages = warning; set local jit = off;
    set local tcp_keepalives_idle = 10; set local tcp_keepalives_interval = 5;
    set local tcp_keepalives_count = 3;
    select pg_advisory_xact_lock(hashtext('troupe_point'), hashtext(current_schema())))";

SqlColumn::Kind KindInPostgres(const MirrorTable& table, size_t column) {
  using enum SqlColumn::Kind;
  const SqlColumn::Kind kind = table.columns[column].kind;
  // A timestamptz has only microseconds, so two entries could get the same key.
  return kind == kAny || (kind == kTime && column < table.first_field) ? kText : kind;
}

const char* TypeInPostgres(SqlColumn::Kind kind) {
  using enum SqlColumn::Kind;
  switch (kind) {
    case kMark:
    case kBoolean:
      return "boolean";
    case kInteger:
      return "bigint";
    case kUnsigned:
      return "numeric(20)";
    case kReal:
    case kDuration:
      return "double precision";
    case kTime:
      return "timestamptz";
    case kJson:
      return "jsonb";
    default:
      return "text";
  }
}

// Returns nothing for NULL, and for what stands for a secret in a column that takes no text.
std::optional<std::string> TextInPostgres(const SqlValue& value, SqlColumn::Kind kind) {
  using enum SqlColumn::Kind;
  if (std::holds_alternative<std::monostate>(value)) return std::nullopt;
  // jsonb has no zero character. The first pair keeps an escaped backslash together.
  if (kind == kJson)
    return absl::StrReplaceAll(JsonOfValue(value, kJsonColumn),
                               {{R"(\\)", R"(\\)"}, {R"(\u0000)", R"(\\x00)"}});
  std::string text = PlainTextOf(value);
  if (kind == kText || !std::holds_alternative<std::string>(value)) return text;
  if (kind == kTime && !text.starts_with('<')) return text;
  if (kind == kUnsigned && text.ends_with('u')) return text.substr(0, text.size() - 1);
  return std::nullopt;
}

// Adds the first `columns` values in the text format of COPY, and NULLs for the others.
void AddCopiedValues(const MirrorTable& table, const SqlRow& row, size_t columns,
                     std::string& out) {
  for (size_t i = 0; i < row.size(); ++i) {
    if (i > 0) out += '\t';
    const auto text = i < columns ? TextInPostgres(row[i], KindInPostgres(table, i)) : std::nullopt;
    if (!text) {
      out += "\\N";
    } else if (text->find_first_of("\\\t\n\r") == text->npos) {
      out += *text;
    } else {
      out +=
          absl::StrReplaceAll(*text, {{"\\", "\\\\"}, {"\t", "\\t"}, {"\n", "\\n"}, {"\r", "\\r"}});
    }
  }
}

// All rows travel by COPY: into a new table itself, and otherwise into a temporary one, its
// *stage*.
class PostgresCopy final : public SqlCopy {
 public:
  explicit PostgresCopy(std::string url) : connection_(std::move(url)) {}

  Place ReadPlace() override {
    connection_.Reconnect();
    return SqlCopy::ReadPlace();
  }
  size_t key_bytes_max() const override { return kIndexedBytesMax; }

 private:
  struct Stage {
    const Table* table = nullptr;
    std::string name = {};  // Empty until it exists.
    std::string unsent = {};
    int64_t rows = 0;  // They are numbered from 1 on.
    bool has_puts = false;
    bool has_deletions = false;
  };

  std::vector<SqlRow> Run(const std::string& sql, std::span<const SqlValue> parameters) override {
    return connection_.Run(sql, parameters);
  }
  void Transact(const std::function<void()>& changes) override {
    KJ_ON_SCOPE_FAILURE(connection_.Close());
    connection_.Run(kBeginStep);
    changes();
    connection_.Run("commit");
  }
  bool HasTable(const std::string& name) override {
    return !Run("select from pg_class c, pg_namespace n where n.oid = relnamespace "
                "and nspname = current_schema() and relname = $1",
                std::array{SqlValue(name)})
                .empty();
  }
  std::string TypeOfTimes() const override { return TypeInPostgres(SqlColumn::Kind::kTime); }
  void AddKey(const Table& table) override {
    connection_.Run(absl::StrCat("alter table ", QuotedSqlName(table.name), " add primary key (",
                                 Table::List(table.keys()), ")"));
  }

  // PostgreSQL turns a name without quotes into lower case, so statements for SQLite work here,
  // too.
  std::vector<Table> Describe(const std::vector<const MirrorTable*>& tables) const override {
    const auto take = [](SqlNames& names, const std::string& name) {
      return names.Take(absl::AsciiStrToLower(name.substr(0, kNameBytesMax)));
    };
    SqlNames names;
    std::vector<Table> described;
    described.reserve(tables.size());
    for (const MirrorTable* source : tables) {
      Table& table = described.emplace_back(Table{source, take(names, source->name)});
      SqlNames columns;
      for (const char* own : {"cmax", "cmin", "ctid", "tableoid", "xmax", "xmin"})
        columns.Take(own);
      table.columns.reserve(source->columns.size());
      for (size_t i = 0; i < source->columns.size(); ++i)
        table.columns.push_back(
            {take(columns, source->columns[i].name), TypeInPostgres(KindInPostgres(*source, i))});
    }
    return described;
  }

  void WriteRows(const std::vector<Table>& tables, const CopyStep& step) override {
    std::map<const MirrorTable*, Stage> stages;
    for (const Table& table : tables) stages[table.source].table = &table;
    step.read_rows([&](const MirrorTable& table, const SqlRow& row, RowChange change) {
      Add(stages.at(&table), row, change);
    });
    for (auto& [source, stage] : stages) {
      Send(stage);
      if (step.is_whole && !stage.table->is_new) KeepOnlyDifferences(stage);
    }
    // The stages have no statistics, and a hash join would read a whole table for a few rows.
    if (!step.is_whole)
      connection_.Run("set local enable_hashjoin = off; set local enable_mergejoin = off");
    // This order suits a foreign key from a map to its actor.
    for (auto table = tables.rbegin(); table != tables.rend(); ++table) {
      const Stage& stage = stages.at(table->source);
      if (stage.has_deletions) Apply(stage, RowChange::kDelete, 1, stage.rows);
    }
    for (const Table& table : tables) {
      const Stage& stage = stages.at(table.source);
      if (stage.has_puts) Apply(stage, RowChange::kPut, 1, stage.rows);
    }
  }

  void Add(Stage& stage, const SqlRow& row, RowChange change) {
    const MirrorTable& source = *stage.table->source;
    const bool deletes = change == RowChange::kDelete;
    AddCopiedValues(source, row, deletes ? source.first_field : row.size(), stage.unsent);
    if (!stage.table->is_new) {
      absl::StrAppend(&stage.unsent, deletes ? "\tt\t" : "\tf\t", ++stage.rows);
      (deletes ? stage.has_deletions : stage.has_puts) = true;
    }
    stage.unsent += '\n';
    if (stage.unsent.size() >= kCopiedAtOnce) Send(stage);
  }

  // A stage lasts as long as the connection. Its name follows from its columns, which may change.
  const std::string& NameOf(Stage& stage) {
    if (!stage.name.empty()) return stage.name;
    const std::string columns = Table::List(stage.table->columns, "$0 $1");
    stage.name = absl::StrCat("pg_temp.troupe_stage_", ChecksumOfBytes(stage.table->name), "_",
                              ChecksumOfBytes(columns));
    connection_.Run(
        absl::StrCat("create temp table if not exists ", stage.name, " (", columns,
                     ", troupe_deleted boolean, troupe_number bigint) on commit delete rows"));
    return stage.name;
  }

  void Send(Stage& stage) {
    if (stage.unsent.empty()) return;
    connection_.Copy(stage.table->is_new ? QuotedSqlName(stage.table->name) : NameOf(stage),
                     stage.unsent);
    stage.unsent.clear();
  }

  static std::string SameKey(const Table& table) {
    return Table::List(table.keys(), "t.$0 = s.$0", " and ");
  }

  // The stage has all rows that the table shall have.
  void KeepOnlyDifferences(Stage& stage) {
    const Table& table = *stage.table;
    const std::string &name = NameOf(stage), target = QuotedSqlName(table.name);
    const std::vector<SqlRow> vanished = connection_.Run(absl::StrCat(
        "analyze ", name, "; with added as (insert into ", name, " (", Table::List(table.keys()),
        ", troupe_deleted, troupe_number) select ", Table::List(table.keys()), ", true, ",
        stage.rows, " + row_number() over () from ", target, " t where not exists (select from ",
        name, " s where ", SameKey(table), ") returning 1) select count(*) from added"));
    const int64_t deletions = std::stoll(PlainTextOf(vanished.at(0).at(0)));
    stage.rows += deletions;
    stage.has_deletions = deletions > 0;
    connection_.Run(
        absl::StrCat("delete from ", name, " s using ", target, " t where not troupe_deleted and ",
                     SameKey(table), table.fields().empty() ? "" : " and ",
                     Table::List(table.fields(), "t.$0 is not distinct from s.$0", " and ")));
  }

  // The error of a trigger names no row. So after a refusal, this halves the rows until it has
  // found one.
  void Apply(const Stage& stage, RowChange change, int64_t first, int64_t last) {
    const Table& table = *stage.table;
    const std::string target = QuotedSqlName(table.name), columns = Table::List(table.columns);
    const std::string rows = absl::StrCat(
        stage.name, " s where troupe_number between ", first, " and ", last,
        change == RowChange::kDelete ? " and troupe_deleted" : " and not troupe_deleted");
    try {
      connection_.Run(absl::StrCat(
          "savepoint step; ",
          change == RowChange::kDelete
              ? absl::StrCat("delete from ", target, " t using ", rows, " and ", SameKey(table))
              : absl::StrCat("insert into ", target, " (", columns, ") select ", columns, " from ",
                             rows, table.OnConflict()),
          "; release step"));
    } catch (const kj::Exception& error) {
      if (!connection_.has_refused_row()) throw;
      connection_.Run("rollback to step; release step");
      if (first == last) {
        const std::vector<SqlRow> key = connection_.Run(
            absl::StrCat("select concat_ws(', ', ", Table::List(table.keys()), ") from ", rows));
        if (key.empty()) throw;
        Throw(Failed(absl::StrCat("cannot write the row (", PlainTextOf(key[0][0]), ") of ",
                                  table.name, ": ", Words(error))));
      }
      const int64_t middle = first + (last - first) / 2;
      Apply(stage, change, first, middle);
      Apply(stage, change, middle + 1, last);
    }
  }

  PostgresConnection connection_;
};

}  // namespace

std::unique_ptr<CopyTarget> CopyIntoPostgres(std::string url) {
  return std::make_unique<PostgresCopy>(std::move(url));
}

}  // namespace troupe
