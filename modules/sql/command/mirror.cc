#include "mirror.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "table_filler.h"
#include "troupe/ops/backup/backup_file.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"

namespace troupe {
namespace {

// SQLite takes a name only as it is spelt, whatever the case of its letters. So this misses no
// table that a statement uses. A view has had its tables filled when it was created.
bool MayName(std::string_view sql, const std::string& table) {
  const std::string text = absl::StrCat(" ", absl::AsciiStrToLower(std::string(sql)), " ");
  const std::string name = absl::AsciiStrToLower(table);
  const auto continues = [](char letter) {
    return letter == '_' || absl::ascii_isalnum(static_cast<uint8_t>(letter));
  };
  for (size_t at = text.find(name, 1); at < text.size() - 1; at = text.find(name, at + 1)) {
    if (!continues(text[at - 1]) && !continues(text[at + name.size()])) return true;
  }
  return false;
}

}  // namespace

Mirror::Mirror(MirrorSource source)
    : source_(std::move(source)), tables_(source_.types.LayOutTables()) {
  if (!source_.types.lacks.empty())
    source_.on_warning("the copy is incomplete: " + source_.types.lacks);
  database_.Run(absl::StrCat("create table ", kPointTable, " (time TEXT collate ", kTimeCollation,
                             ", lacks TEXT)"));
  database_.Run(MirrorTable::Errors().CreateSql());
  for (const MirrorTable& table : tables_) database_.Run(table.CreateSql());
}

const MirrorTable* Mirror::FindTable(std::string_view name) const {
  const auto found = std::ranges::find_if(tables_, [name](const MirrorTable& table) {
    return absl::EqualsIgnoreCase(table.name, std::string(name));
  });
  return found == tables_.end() ? nullptr : &*found;
}

// `error` is that of SQLite. Returns an empty text if it needs no explanation.
std::string Mirror::AdviceOn(const std::string& error) const {
  absl::string_view word = error;
  if (absl::ConsumePrefix(&word, "no such table: ")) {
    if (const MirrorTable* const table = FindTable({word.data(), word.size()})) {
      return absl::StrCat("; the type ", table->type->name(),
                          " is memory-only, so it is not copied into temporary files without "
                          "--with-memory-only");
    }
    std::vector<std::string> names;
    names.reserve(tables_.size());
    for (const MirrorTable& table : tables_) names.push_back(table.name);
    if (names.empty()) return "; no type here has a state";
    return absl::StrCat("; the nearest known is ", NearestWord(std::string(word), names),
                        ", and .tables lists all");
  }
  if (absl::ConsumePrefix(&word, "no such column: "))
    return "; a text needs 'single quotes', and .schema lists the columns";
  if (!absl::ConsumePrefix(&word, "near \"") || !absl::ConsumeSuffix(&word, "\": syntax error"))
    return "";
  const auto is_word = [word](const auto& named) {
    return absl::EqualsIgnoreCase(named.name, word);
  };
  const bool is_name = std::ranges::any_of(tables_, [&](const MirrorTable& table) {
    return is_word(table) || std::ranges::any_of(table.columns, is_word);
  });
  return is_name ? absl::StrCat("; as a name, this word of SQL needs double quotes: \"", word, "\"")
                 : "";
}

std::optional<SqlStatement> Mirror::Parse(std::string_view& sql) {
  try {
    return database_.PrepareForUser(
        sql, [this](std::string_view table) { return FindTable(table) != nullptr; });
  } catch (const kj::Exception& error) {
    Throw(Failed(Words(error) + AdviceOn(Words(error))));
  }
}

std::optional<SqlStatement> Mirror::Prepare(std::string_view& sql) {
  std::string_view again = sql;
  std::optional<SqlStatement> statement = Parse(sql);
  if (!statement) return statement;
  const bool needs_all = MayName(statement->text(), MirrorTable::Errors().name);
  std::vector<const MirrorTable*> needed;
  for (const MirrorTable& table : tables_) {
    if (needs_all || MayName(statement->text(), table.name)) needed.push_back(&table);
  }
  if (!copy_ && (!needed.empty() || MayName(statement->text(), kPointTable))) {
    info();
    statement = Parse(again);  // It may use a table that the copy turns out to lack.
  }
  Fill(std::move(needed));
  return statement;
}

const BackupInfo& Mirror::info() {
  if (copy_) return copy_->backup.info();
  const MirrorSource::Copy& copy = copy_.emplace(source_.copy());
  for (const MirrorTable& table : tables_) {
    if (!copy.left_out.contains(table.type->id())) continue;
    database_.Run("drop table " + QuotedSqlName(table.name));  // It would seem empty.
    filled_.insert(&table);
  }
  const BackupInfo& info = copy.backup.info();
  const std::string lacks =
      absl::StrCat(info.lacks, info.lacks.empty() || source_.types.lacks.empty() ? "" : "; ",
                   source_.types.lacks);
  const SqlValue point[] = {SqlTextOf(info.made_at), lacks.empty() ? SqlValue() : lacks};
  database_.Run(absl::StrCat("insert into ", kPointTable, " values (?, ?)"), point);
  if (!info.lacks.empty()) source_.on_warning("the copy is incomplete: " + info.lacks);
  return info;
}

void Mirror::Fill(std::vector<const MirrorTable*> tables) {
  std::erase_if(tables, [this](const MirrorTable* table) { return filled_.contains(table); });
  if (tables.empty()) return;
  std::vector<std::string> warnings;
  database_.Transact([&] {
    const auto& shards = info().lineages;
    std::map<const MirrorTable*, SqlStatement> inserts;
    TableFiller filler(tables, info().types, [&](const MirrorTable& table, const SqlRow& row) {
      if (!inserts.contains(&table))
        inserts.emplace(&table, database_.Statement(table.InsertSql()));
      inserts.at(&table).Run(row);
    });
    for (size_t done = 0; const auto& [shard, lineage] : shards) {
      source_.on_progress(done++, shards.size(), filler.rows());
      copy_->backup.Read(shard, [&filler](const ActorUpdate& image) { filler.Take(image); });
    }
    warnings = filler.Finish();
    // An index is built faster from a full table than row by row.
    for (const MirrorTable* table : tables) database_.Run(table->IndexSql());
    source_.on_progress(shards.size(), shards.size(), filler.rows());
  });
  filled_.insert(tables.begin(), tables.end());
  for (const std::string& warning : warnings) source_.on_warning(warning);
}

void Mirror::SaveAs(const std::string& path) {
  const std::string unfinished = std::filesystem::absolute(path).string() + ".unfinished";
  if (std::filesystem::exists(path))
    Throw(Failed(absl::StrCat(path, " exists: delete it, or name another file")));
  info();
  std::vector<const MirrorTable*> needed;
  needed.reserve(tables_.size());
  for (const MirrorTable& table : tables_) needed.push_back(&table);
  Fill(std::move(needed));
  ::unlink(unfinished.c_str());
  const kj::AutoCloseFd file(
      ::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.get() < 0) ThrowUnwritable(path);
  KJ_DEFER(::unlink(unfinished.c_str()));
  const SqlValue name[] = {unfinished};
  database_.Run("vacuum into ?", name);
  if (::fsync(file.get()) != 0 || ::rename(unfinished.c_str(), path.c_str()) != 0)
    ThrowUnwritable(path);
}

}  // namespace troupe
