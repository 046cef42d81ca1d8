#include "mirror.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "table_filler.h"
#include "troupe/ops/backup/backup_file.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"

namespace troupe {
namespace {

constexpr const char* kPointTable = "troupe_point";

// A name that needs no quotes, unless it is a word of SQL.
std::string PlainSqlName(std::string name) {
  std::ranges::replace_if(
      name, [](char letter) { return !absl::ascii_isalnum(static_cast<uint8_t>(letter)); }, '_');
  return name;
}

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

std::string LackOfSchemas(const std::vector<HostedType>& types, const TypeSchemas& schemas) {
  const bool is_on_disk = std::ranges::any_of(types, &HostedType::durable);
  std::vector<std::string> names;
  for (const HostedType& type : types) {
    const auto is_its = [&type](const auto& schema) { return schema->id() == type.id; };
    if (!type.retired && type.durable == is_on_disk && std::ranges::none_of(schemas, is_its))
      names.push_back(type.name);
  }
  if (names.empty()) return "";
  return absl::StrCat("it has no schema, and so no table, for ", absl::StrJoin(names, ", "));
}

std::string JoinLacks(const std::string& one, const std::string& other) {
  return absl::StrCat(one, one.empty() || other.empty() ? "" : "; ", other);
}

Mirror::Mirror(MirrorSource source) : source_(std::move(source)) {
  if (!source_.lacks.empty()) source_.on_warning("the copy is incomplete: " + source_.lacks);
  SqlNames names;
  database_.Run(absl::StrCat("create table ", names.Take(kPointTable), " (time TEXT collate ",
                             kTimeCollation, ", lacks TEXT)"));
  database_.Run(absl::StrCat("create table ", names.Take(TableFiller::kErrorsTable),
                             " (name TEXT, key TEXT, error TEXT)"));
  for (const auto& type : source_.schemas) {
    if (type->state()) AddTable(names, *type, nullptr);
  }
  for (const auto& type : source_.schemas) {
    for (const TypeSchema::StoredMap& map : type->maps()) AddTable(names, *type, &map);
  }
}

void Mirror::AddTable(SqlNames& names, const TypeSchema& type, const TypeSchema::StoredMap* map) {
  using enum SqlColumn::Kind;
  MirrorTable table{names.Take(map ? PlainSqlName(type.name() + "_" + map->name) : type.name()),
                    &type, map};
  SqlNames column_names;
  const auto add = [&](const char* name, SqlColumn::Kind kind) {
    table.columns.push_back({column_names.Take(name), kind});
  };
  add("key", kText);
  if (map != nullptr) add("entry", SqlColumn::KindOfKeys(map->code));
  table.first_field = table.columns.size();
  if (const auto& fields = map == nullptr ? type.state() : map->values) {
    for (const auto field : fields->getFields())
      add(field.getProto().getName().cStr(), SqlColumn::KindOf(field.getType()));
  } else if (map != nullptr) {
    add("value", SqlColumn::KindOfValues(map->code));
  }
  if (map == nullptr && type.state_version() != 0) add("state_version", kInteger);
  const auto declare = [](std::string* out, const SqlColumn& column) {
    absl::StrAppend(out, QuotedSqlName(column.name), " ", std::string(column.declared_type()));
    if (column.kind == kTime) absl::StrAppend(out, " collate ", kTimeCollation);
  };
  database_.Run(absl::StrCat("create table ", QuotedSqlName(table.name), " (",
                             absl::StrJoin(table.columns, ", ", declare), ")"));
  tables_.push_back(std::move(table));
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
  const bool needs_all = MayName(statement->text(), TableFiller::kErrorsTable);
  std::vector<MirrorTable*> needed;
  for (MirrorTable& table : tables_) {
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
  for (MirrorTable& table : tables_) {
    if (!copy.left_out.contains(table.type->id())) continue;
    database_.Run("drop table " + QuotedSqlName(table.name));  // It would seem empty.
    table.is_filled = true;
  }
  const BackupInfo& info = copy.backup.info();
  const std::string lacks = JoinLacks(info.lacks, source_.lacks);
  const SqlValue point[] = {SqlTextOf(info.made_at), lacks.empty() ? SqlValue() : lacks};
  database_.Run(absl::StrCat("insert into ", kPointTable, " values (?, ?)"), point);
  if (!info.lacks.empty()) source_.on_warning("the copy is incomplete: " + info.lacks);
  return info;
}

void Mirror::Fill(std::vector<MirrorTable*> tables) {
  std::erase_if(tables, [](const MirrorTable* table) { return table->is_filled; });
  if (tables.empty()) return;
  std::vector<std::string> warnings;
  database_.Transact([&] {
    const auto& shards = info().lineages;
    TableFiller filler(database_, tables, info());
    for (size_t done = 0; const auto& [shard, lineage] : shards) {
      source_.on_progress(done++, shards.size(), filler.rows());
      copy_->backup.Read(shard, [&filler](const ActorUpdate& image) { filler.Take(image); });
    }
    warnings = filler.Finish();
    // An index is built faster from a full table than row by row.
    for (const MirrorTable* table : tables) {
      database_.Run(absl::StrCat("create index ", QuotedSqlName("key of " + table->name), " on ",
                                 QuotedSqlName(table->name),
                                 table->map == nullptr ? " (key)" : " (key, entry)"));
    }
    source_.on_progress(shards.size(), shards.size(), filler.rows());
  });
  for (MirrorTable* table : tables) table->is_filled = true;
  for (const std::string& warning : warnings) source_.on_warning(warning);
}

void Mirror::SaveAs(const std::string& path) {
  const std::string unfinished = std::filesystem::absolute(path).string() + ".unfinished";
  if (std::filesystem::exists(path))
    Throw(Failed(absl::StrCat(path, " exists: delete it, or name another file")));
  info();
  std::vector<MirrorTable*> needed;
  needed.reserve(tables_.size());
  for (MirrorTable& table : tables_) needed.push_back(&table);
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
