#include "mirror_table.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/flags.h"

namespace troupe {
namespace {

// A name that needs no quotes, unless it is a word of SQL.
std::string PlainSqlName(std::string name) {
  std::ranges::replace_if(
      name, [](char letter) { return !absl::ascii_isalnum(static_cast<uint8_t>(letter)); }, '_');
  return name;
}

MirrorTable LayOutTable(SqlNames& names, const TypeSchema& type, const TypeSchema::StoredMap* map) {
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
  return table;
}

}  // namespace

void ThrowHopeless(const std::string& why) {
  Throw(
      kj::Exception(kj::Exception::Type::UNIMPLEMENTED, __FILE__, __LINE__, kj::str(why.c_str())));
}

const MirrorTable& MirrorTable::Errors() {
  using enum SqlColumn::Kind;
  static const MirrorTable table{
      .name = "troupe_errors",
      .columns = {{"name", kText}, {"key", kText}, {"entry", kText}, {"error", kText}},
      .first_field = 4};
  return table;
}

std::string MirrorTable::CreateSql() const {
  const auto declare = [](std::string* out, const SqlColumn& column) {
    absl::StrAppend(out, QuotedSqlName(column.name), " ", column.Declaration());
  };
  return absl::StrCat("create table ", QuotedSqlName(name), " (",
                      absl::StrJoin(columns, ", ", declare), ")");
}

std::string MirrorTable::InsertSql() const {
  const auto quote = [](std::string* out, const SqlColumn& one) {
    *out += QuotedSqlName(one.name);
  };
  return absl::StrCat("insert into ", QuotedSqlName(name), " (",
                      absl::StrJoin(columns, ", ", quote), ") values (",
                      absl::StrJoin(std::vector<std::string>(columns.size(), "?"), ", "), ")");
}

std::string MirrorTable::IndexSql(const char* kind) const {
  const auto quote = [](std::string* out, const SqlColumn& one) {
    *out += QuotedSqlName(one.name);
  };
  return absl::StrCat("create ", kind, " ", QuotedSqlName("key of " + name), " on ",
                      QuotedSqlName(name), " (",
                      absl::StrJoin(std::span(columns).first(first_field), ", ", quote), ")");
}

TypeSchemas SchemasOf(const BackupInfo& info) {
  TypeSchemas schemas;
  schemas.reserve(info.schemas.size());
  for (const std::string& schema : info.schemas)
    schemas.push_back(std::make_shared<TypeSchema>(Payload::Own(CopyWords(schema))));
  return schemas;
}

MirrorSchemas MirrorSchemas::Choose(const std::vector<HostedType>& types, TypeSchemas schemas,
                                    const std::vector<std::string>& wanted) {
  const bool is_on_disk = std::ranges::any_of(types, &HostedType::durable);
  std::ranges::sort(schemas, {}, [](const auto& one) { return std::pair(one->name(), one->id()); });
  std::vector<std::string> known, lacking;
  known.reserve(types.size());
  for (const HostedType& type : types) {
    known.push_back(type.name);
    const auto is_its = [&type](const auto& schema) { return schema->id() == type.id; };
    const auto names_it = [&type](const auto& name) {
      return absl::EqualsIgnoreCase(name, type.name);
    };
    const bool is_named = std::ranges::any_of(wanted, names_it);
    if (!wanted.empty() && !is_named) {
      std::erase_if(schemas, is_its);
    } else if (std::ranges::none_of(schemas, is_its) &&
               (is_named || (!type.retired && type.durable == is_on_disk))) {
      lacking.push_back(type.name);
    }
  }
  for (const std::string& name : wanted) {
    const auto is_it = [&name](const auto& one) { return absl::EqualsIgnoreCase(name, one); };
    if (std::ranges::any_of(known, is_it)) continue;
    ThrowHopeless(
        absl::StrCat("--types: there is no type ", name,
                     known.empty() ? "" : "; the nearest known is " + NearestWord(name, known)));
  }
  if (lacking.empty()) return {std::move(schemas)};
  return {std::move(schemas),
          "it has no schema, and so no table, for " + absl::StrJoin(lacking, ", ")};
}

std::vector<MirrorTable> MirrorSchemas::LayOutTables() const {
  SqlNames names;
  for (const char* own : {kPointTable, kColumnsTable, MirrorTable::Errors().name.c_str()})
    names.Take(own);
  std::vector<MirrorTable> tables;
  for (const auto& type : schemas) {
    if (type->state()) tables.push_back(LayOutTable(names, *type, nullptr));
  }
  for (const auto& type : schemas) {
    for (const TypeSchema::StoredMap& map : type->maps())
      tables.push_back(LayOutTable(names, *type, &map));
  }
  return tables;
}

}  // namespace troupe
