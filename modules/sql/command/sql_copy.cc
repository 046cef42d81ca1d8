#include "sql_copy.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "result_printer.h"
#include "troupe/ops/backup/block_file.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

[[noreturn]] void RefuseForeignTable(const std::string& name) {
  Throw(Failed(
      absl::StrCat("the database has a table ", name,
                   " that no follower has made: rename or drop it, or name another database")));
}

class SqliteCopy final : public SqlCopy {
 public:
  explicit SqliteCopy(const std::string& path) : database_(path) {}

 private:
  std::vector<SqlRow> Run(const std::string& sql, std::span<const SqlValue> parameters) override {
    return database_.Run(sql, parameters);
  }
  void Transact(const std::function<void()>& changes) override { database_.Transact(changes); }
  bool HasTable(const std::string& name) override {
    return !Run("select 1 from pragma_table_info($1)", std::array{SqlValue(name)}).empty();
  }
  std::string TypeOfTimes() const override {
    return SqlColumn{"", SqlColumn::Kind::kTime}.Declaration();
  }
  std::vector<Table> Describe(const std::vector<const MirrorTable*>& tables) const override {
    std::vector<Table> described;
    described.reserve(tables.size());
    for (const MirrorTable* source : tables) {
      Table& table = described.emplace_back(Table{source, source->name});
      table.columns.reserve(source->columns.size());
      for (const SqlColumn& column : source->columns)
        table.columns.push_back({column.name, column.Declaration()});
    }
    return described;
  }
  void AddKey(const Table& table) override {
    database_.Run(table.source->IndexSql("unique index"));
  }

  void WriteRows(const std::vector<Table>& tables, const CopyStep& step) override {
    std::map<const MirrorTable*, std::pair<SqlStatement, SqlStatement>> statements;
    for (const Table& table : tables) {
      const std::string erase = "delete from " + QuotedSqlName(table.name);
      if (step.is_whole) database_.Run(erase);
      statements.try_emplace(
          table.source,
          database_.Statement(table.source->InsertSql() + (table.is_new ? "" : table.OnConflict())),
          database_.Statement(erase + " where " + Table::List(table.keys(), "$0 = ?", " and ")));
    }
    step.read_rows([&statements](const MirrorTable& table, const SqlRow& row, RowChange change) {
      auto& [put, erase] = statements.at(&table);
      const auto key = std::span(row).first(table.first_field);
      try {
        change == RowChange::kPut ? put.Run(row) : erase.Run(key);
      } catch (const kj::Exception& error) {
        const auto plain = [](std::string* out, const SqlValue& part) {
          *out += PlainTextOf(part);
        };
        Throw(Failed(absl::StrCat("cannot write the row (", absl::StrJoin(key, ", ", plain),
                                  ") of ", table.name, ": ", Words(error))));
      }
    });
  }

  SqlDatabase database_;
};

}  // namespace

std::unique_ptr<CopyTarget> CopyIntoSqlite(const std::string& path) {
  if (kj::AutoCloseFd(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)).get() < 0)
    ThrowUnwritable(path);
  return std::make_unique<SqliteCopy>(std::filesystem::absolute(path));
}

std::string SqlCopy::Table::List(std::span<const Column> columns, const char* form,
                                 const char* separator) {
  return absl::StrJoin(columns, separator, [form](std::string* out, const Column& column) {
    *out += absl::StrReplaceAll(form, {{"$0", QuotedSqlName(column.name)}, {"$1", column.type}});
  });
}

std::string SqlCopy::Table::OnConflict() const {
  return absl::StrCat(
      " on conflict (", List(keys()), ") do ",
      fields().empty() ? "nothing" : "update set " + List(fields(), "$0 = excluded.$0"));
}

CopyTarget::Place SqlCopy::ReadPlace() {
  if (!HasTable(kPointTable)) return {};
  if (!HasTable(kColumnsTable)) {
    ThrowHopeless(
        "the database has tables of troupe that no follower has made, as `troupe sql --db` "
        "saves them: name another one");
  }
  const std::vector<SqlRow> rows = Run(absl::StrCat("select place from ", kPointTable), {});
  return {rows.empty() ? "" : PlainTextOf(rows[0][0])};
}

bool SqlCopy::Write(const CopyStep& step) {
  bool is_at_start = false;
  Transact([&] {
    is_at_start = SqlCopy::ReadPlace().reached == step.from;
    if (!is_at_start) return;
    std::vector<Table> tables = Describe(step.tables);
    if (step.is_whole) Reshape(tables);
    WriteRows(tables, step);
    for (const Table& table : tables) {
      if (table.is_new) AddKey(table);
    }
    const SqlValue point[] = {SqlTextOf(step.at), step.lacks.empty() ? SqlValue() : step.lacks,
                              step.to};
    Run(step.from.empty()
            ? absl::StrCat("insert into ", kPointTable, " values ($1, $2, $3)")
            : absl::StrCat("update ", kPointTable, " set time = $1, lacks = $2, place = $3"),
        point);
  });
  return is_at_start;
}

// Nothing is dropped together with a user's view or index. The database then refuses the step.
void SqlCopy::Reshape(std::vector<Table>& tables) {
  Run(absl::StrCat("create table if not exists ", kPointTable, " (time ", TypeOfTimes(),
                   ", lacks text, place text primary key)"),
      {});
  Run(absl::StrCat(
          "create table if not exists ", kColumnsTable,
          " (of_table text, number integer, name text, type text, primary key (of_table, number))"),
      {});
  std::map<std::string, std::vector<Table::Column>> made;
  for (const SqlRow& row :
       Run(absl::StrCat("select of_table, name, type from ", kColumnsTable, " order by number"),
           {}))
    made[PlainTextOf(row[0])].push_back({PlainTextOf(row[1]), PlainTextOf(row[2])});
  std::erase_if(made, [&](const auto& old) {
    const auto keeps_its_key = [&old](const Table& table) {
      return table.name == old.first && old.second.size() >= table.keys().size() &&
             std::equal(table.keys().begin(), table.keys().end(), old.second.begin());
    };
    if (std::ranges::any_of(tables, keeps_its_key) && HasTable(old.first)) return false;
    Run("drop table if exists " + QuotedSqlName(old.first), {});
    return true;
  });
  Run(absl::StrCat("delete from ", kColumnsTable), {});
  for (Table& table : tables) {
    if (const auto old = made.find(table.name); old != made.end()) {
      AlterColumns(table, old->second);
    } else {
      if (HasTable(table.name)) RefuseForeignTable(table.name);
      Run(absl::StrCat("create table ", QuotedSqlName(table.name), " (",
                       Table::List(table.columns, "$0 $1"), ")"),
          {});
      table.is_new = table.source->type != nullptr;
      if (!table.is_new) AddKey(table);  // The same error may come twice.
    }
    for (int64_t number = 0; const Table::Column& column : table.columns) {
      const SqlValue row[] = {table.name, number++, column.name, column.type};
      Run(absl::StrCat("insert into ", kColumnsTable, " values ($1, $2, $3, $4)"), row);
    }
  }
}

// A field keeps its number for ever. So a new name in the place of a vanished one is a renaming.
void SqlCopy::AlterColumns(const Table& table, std::vector<Table::Column> old) {
  const auto alter = [&](const std::string& how) {
    Run(absl::StrCat("alter table ", QuotedSqlName(table.name), " ", how), {});
  };
  const auto has_name = [](const std::vector<Table::Column>& columns, const Table::Column& column) {
    return std::ranges::count(columns, column.name, &Table::Column::name) > 0;
  };
  const std::vector<Table::Column>& now = table.columns;
  for (size_t i = 0; i < old.size(); ++i) {
    if (std::ranges::count(now, old[i]) > 0) continue;
    if (i < now.size() && now[i].type == old[i].type && !has_name(now, old[i]) &&
        !has_name(old, now[i])) {
      alter(absl::StrCat("rename column ", QuotedSqlName(old[i].name), " to ",
                         QuotedSqlName(now[i].name)));
      old[i] = now[i];
    } else {
      alter("drop column " + QuotedSqlName(old[i].name));
    }
  }
  for (const Table::Column& column : now) {
    if (std::ranges::count(old, column) == 0) alter(Table::List({&column, 1}, "add column $0 $1"));
  }
}

}  // namespace troupe
