#include "table_filler.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/json/json_message.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

// A message gives its refs only to a reader with an origin. Nobody calls through this one.
class ShownRefsOrigin final : public CallOrigin {
  kj::Promise<Payload> Call(const ActorId&, uint64_t, uint16_t, Payload,
                            const SendOptions&) override {
    return Failed("this ref is only shown");
  }
};

SqlStatement InsertInto(SqlDatabase& database, const MirrorTable& table) {
  const std::string text =
      absl::StrCat("insert into ", QuotedSqlName(table.name), " values (",
                   absl::StrJoin(std::vector<std::string>(table.columns.size(), "?"), ", "), ")");
  std::string_view sql = text;
  return database.Prepare(sql).value();  // NOLINT(bugprone-unchecked-optional-access): not empty.
}

}  // namespace

TableFiller::TableFiller(SqlDatabase& database, const std::vector<MirrorTable*>& tables,
                         const BackupInfo& info)
    : database_(database), refs_(kj::refcounted<ShownRefsOrigin>()) {
  names_.types = info.types;
  for (const MirrorTable* table : tables) {
    Target target{*table, InsertInto(database, *table)};
    if (table->map == nullptr) {
      states_.emplace(table->type->id(), std::move(target));
    } else {
      maps_[table->type->id()].emplace(table->map->name, std::move(target));
    }
  }
}

void TableFiller::Take(const ActorUpdate& image) {
  if (const auto target = states_.find(image.actor.type); target != states_.end())
    return TakeState(target->second, image);
  if (image.actor.type != kRowType || !maps_.contains(OwnerOf(image.actor).type)) return;
  auto row = RowId::Decode(ActorId(image.actor));
  if (!row) return;
  if (row->owner != owner_) {
    EndMaps();
    owner_ = std::move(row->owner);
  }
  stored_maps_.Add(row->id, image.state);
}

void TableFiller::TakeState(Target& target, const ActorUpdate& image) {
  // As for `troupe actors ls`, an actor with workflows exists before it has saved any state.
  if (image.state.empty() && BooksSummary::Of(image.books).agenda.labels == 0) return;
  const TypeSchema& type = *target.table.type;
  AddRow(target, image.actor.key, [&] {
    const uint32_t stored = ReadFields(target, *type.state(), image.state);
    const uint32_t version = image.state.empty() ? type.state_version() : stored;
    if (type.state_version() != 0) target.row.back() = int64_t{version};
    target.other_versions += version != type.state_version();
  });
}

void TableFiller::TakeEntry(const StoredMapEntry& entry) {
  MapTargets& targets = maps_.at(owner_.type);
  const auto found = targets.find(entry.map);
  if (found == targets.end()) return;
  Target& target = found->second;
  AddRow(target, owner_.key, [&] {
    target.row[1] = SqlValueOf(entry.DecodeKey());
    const auto& values = target.table.map->values;
    if (entry.has_struct() != values.has_value())
      Throw(Failed("the entry was saved with another type of value than the map has now"));
    if (values) return (void)ReadFields(target, *values, entry.value);
    target.row[2] = SqlValueOf(entry.DecodeValue());
  });
}

void TableFiller::EndMaps() {
  for (const auto& [damaged, error] : stored_maps_.End()) {
    for (auto& [name, target] : maps_.at(owner_.type)) {
      if (damaged.empty() || damaged == name) AddError(target, owner_.key, error);
    }
  }
}

// Returns the state_version with which the bytes were saved.
uint32_t TableFiller::ReadFields(Target& target, capnp::StructSchema schema,
                                 std::string_view bytes) {
  const MirrorTable& table = target.table;
  IncomingMessage message(bytes.empty() ? EmptyResults() : Payload::Own(CopyWords(bytes)),
                          Share(refs_));
  ForEachFieldWithoutSecrets(message.root().getAs<capnp::DynamicStruct>(schema), names_,
                             table.type->plans(), [&](unsigned index, std::string_view json) {
                               const size_t column = table.first_field + index;
                               target.row[column] = table.columns[column].FromJson(json);
                             });
  return message.state_version();
}

void TableFiller::AddRow(Target& target, std::string_view key, absl::FunctionRef<void()> read) {
  const MirrorTable& table = target.table;
  target.row.assign(table.columns.size(), {});
  target.row[0] = SqlTextOf(key);
  try {
    read();
  } catch (const kj::Exception& error) {
    target.row.resize(table.first_field);
    target.row.resize(table.columns.size());
    AddError(target, key, Words(error));
  }
  target.insert.Run(target.row);
  ++rows_;
}

void TableFiller::AddError(Target& target, std::string_view key, const std::string& error) {
  const SqlValue row[] = {target.table.name, SqlTextOf(key), SqlTextOf(error)};
  database_.Run(absl::StrCat("insert into ", kErrorsTable, " values (?, ?, ?)"), row);
  ++target.errors;
}

std::vector<std::string> TableFiller::Finish() {
  EndMaps();
  std::vector<std::string> warnings;
  const auto judge = [&warnings](const Target& target) {
    if (target.errors > 0) {
      warnings.push_back(absl::StrCat(target.errors, " values of ", target.table.name,
                                      " cannot be read; the table ", kErrorsTable, " says why"));
    }
    if (target.other_versions == 0) return;
    warnings.push_back(absl::StrCat(target.other_versions, " actors of ", target.table.name,
                                    " have another state_version than ",
                                    target.table.type->state_version(),
                                    ", and are shown as they were saved"));
  };
  for (const auto& [type, target] : states_) judge(target);
  for (const auto& [type, targets] : maps_) {
    for (const auto& [name, target] : targets) judge(target);
  }
  return warnings;
}

}  // namespace troupe
