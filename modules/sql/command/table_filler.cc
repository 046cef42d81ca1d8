#include "table_filler.h"

#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "result_printer.h"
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

// The columns of the errors are their key, which a database limits.
std::string ShortenedSqlText(std::string text) {
  size_t size = 800;
  if (text.size() <= size) return text;
  while ((static_cast<uint8_t>(text[size]) & 0xc0) == 0x80) --size;  // Inside a character.
  return text.substr(0, size) + "...";
}

bool FitsColumn(const SqlColumn& column, SqlColumn::Kind kind) {
  return column.kind == SqlColumn::Kind::kAny || column.kind == kind;
}

}  // namespace

TableFiller::TableFiller(const std::vector<const MirrorTable*>& tables,
                         const std::vector<HostedType>& types, TakeRow take, size_t key_bytes_max)
    : take_(std::move(take)),
      key_bytes_max_(key_bytes_max),
      refs_(kj::refcounted<ShownRefsOrigin>()) {
  names_.types = types;
  for (const MirrorTable* table : tables) {
    if (table->map != nullptr) {
      maps_[table->type->id()].emplace(table->map->name, Target{*table});
    } else if (table->type != nullptr) {
      states_.emplace(table->type->id(), Target{*table});
    }
  }
}

bool TableFiller::ExistsWithoutState(const ActorUpdate& image) {
  return BooksSummary::Of(image.books).agenda.labels != 0;
}

bool TableFiller::Needs(ActorView id) const {
  if (id.type != kRowType) return states_.contains(id.type);
  if (!maps_.contains(OwnerOf(id).type)) return false;
  const auto row = RowId::Decode(ActorId(id));
  return row && IsPageOfMaps(row->id);
}

void TableFiller::Take(const ActorUpdate& image) {
  if (!Needs(image.actor)) return;
  if (auto row =
          image.actor.type == kRowType ? RowId::Decode(ActorId(image.actor)) : std::nullopt) {
    if (row->owner != owner_) {
      EndMaps();
      owner_ = std::move(row->owner);
    }
    stored_maps_.Add(row->id, image.state);
  } else if (!image.state.empty() || ExistsWithoutState(image)) {
    TakeState(image.actor, image.state);
  }
}

void TableFiller::TakeState(ActorView actor, std::string_view state) {
  Target& target = states_.at(actor.type);
  const TypeSchema& type = *target.table.type;
  AddRow(target, actor.key, [&] {
    const uint32_t stored = ReadFields(target, *type.state(), state);
    const uint32_t version = state.empty() ? type.state_version() : stored;
    if (type.state_version() != 0) target.row.back() = int64_t{version};
    target.other_versions += version != type.state_version();
  });
}

void TableFiller::TakeEntry(ActorView owner, const StoredMapEntry& entry) {
  MapTargets& targets = maps_.at(owner.type);
  const auto found = targets.find(entry.map);
  if (found == targets.end()) return;
  Target& target = found->second;
  const MirrorTable& table = target.table;
  const bool is_as_declared = entry.code == table.map->code;
  AddRow(target, owner.key, [&] {
    if (!is_as_declared && !FitsColumn(table.columns[1], SqlColumn::KindOfKeys(entry.code)))
      Throw(Failed("the entries were saved with another type of key than the map has now"));
    target.row[1] = SqlValueOf(entry.DecodeKey());
    const auto& values = table.map->values;
    if (entry.has_struct() != values.has_value() ||
        (!is_as_declared && !values &&
         !FitsColumn(table.columns[2], SqlColumn::KindOfValues(entry.code))))
      Throw(Failed("the entry was saved with another type of value than the map has now"));
    if (values) return (void)ReadFields(target, *values, entry.value);
    target.row[2] = SqlValueOf(entry.DecodeValue());
  });
}

void TableFiller::EndMaps() {
  for (const auto& [damaged, error] : stored_maps_.End()) {
    for (auto& [name, target] : maps_.at(owner_.type)) {
      if (damaged.empty() || damaged == name) AddError(target, owner_.key, {}, error);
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
  target.row[0] = SqlKeyOf(key);
  const auto entry = [&] { return table.map == nullptr ? SqlValue() : target.row[1]; };
  try {
    read();
  } catch (const kj::Exception& error) {
    target.row.resize(table.first_field);
    target.row.resize(table.columns.size());
    AddError(target, key, entry(), Words(error));
  }
  size_t key_bytes = 0;
  for (const SqlValue& part : std::span(target.row).first(table.first_field)) {
    if (std::holds_alternative<std::monostate>(part)) return;
    if (const auto* text = std::get_if<std::string>(&part)) key_bytes += text->size();
  }
  if (key_bytes > key_bytes_max_)
    return AddError(target, key, entry(), "the key is too long for this database");
  take_(table, target.row);
  ++rows_;
}

void TableFiller::AddError(Target& target, std::string_view key, const SqlValue& entry,
                           const std::string& error) {
  take_(MirrorTable::Errors(),
        {target.table.name, ShortenedSqlText(SqlKeyOf(key)), ShortenedSqlText(PlainTextOf(entry)),
         ShortenedSqlText(SqlTextOf(error))});
  ++target.errors;
}

std::vector<std::string> TableFiller::Finish() {
  EndMaps();
  std::vector<std::string> warnings;
  const auto judge = [&warnings](const Target& target) {
    if (target.errors > 0) {
      warnings.push_back(absl::StrCat(target.errors, " values of ", target.table.name,
                                      " cannot be read; the table ", MirrorTable::Errors().name,
                                      " says why"));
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
