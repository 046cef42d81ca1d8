#include "troupe/http/json/json_patch.h"

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/json/json_document.h"
#include "troupe/json/json_message.h"
#include "troupe/queries/state_fields.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using SchemaField = capnp::StructSchema::Field;

std::string TextOfJson(const JsonValue& value) {
  if (value.is_string()) return QuotedJson(value.text());
  if (value.is_bool()) return value.is_true() ? "true" : "false";
  if (value.is_null()) return "null";
  if (value.kind() == JsonValue::Kind::kHalfPair)
    Throw(Failed("a string of the patch has half a surrogate pair"));
  if (!value.is_list()) return value.Spelling();
  std::vector<Json> items;
  for (const JsonValue& item : value.items()) items.push_back(Json::Raw(TextOfJson(item)));
  return Json(items).text();
}

// Whoever copies a list from the view of a state would otherwise overwrite the secrets in it.
void RefuseHiddenSecrets(const JsonValue& value) {
  if (value.text() == kHiddenSecret) {
    Throw(Failed(absl::StrCat("the patch has the value \"", kHiddenSecret,
                              "\": leave the field out, or write its real value")));
  }
  for (const JsonValue& item : value.items()) RefuseHiddenSecrets(item);
  for (const auto [name, member] : value.members()) RefuseHiddenSecrets(member);
}

bool IsUnionMember(const std::optional<SchemaField>& field) {
  return field && field->getProto().getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT;
}

// Returns nothing for the key of a map, and for a name that FromJson() will refuse.
std::optional<SchemaField> FieldNamed(capnp::StructSchema schema, std::string_view name) {
  if (FormOf(schema) != ValueForm::kPlain) return std::nullopt;
  KJ_IF_MAYBE (field, schema.findFieldByName(std::string(name).c_str())) return *field;
  return std::nullopt;
}

std::string Merged(capnp::Type type, const JsonValue& present, const JsonValue& patch);

Json MergedMembers(capnp::StructSchema schema, const JsonValue& present, const JsonValue& patch) {
  std::set<std::string_view> patched;
  bool sets_union = false;
  for (const auto [name, value] : patch.members()) {
    if (!patched.insert(name.text()).second)
      Throw(Failed(absl::StrCat("the patch has ", QuotedJson(name.text()), " twice")));
    sets_union |= IsUnionMember(FieldNamed(schema, name.text()));
  }
  Json merged = Json::Object({});
  absl::flat_hash_map<std::string, const JsonValue*> replaced;
  for (const auto [name, value] : present.members()) {
    if (patched.contains(name.text())) {
      replaced[std::string(name.text())] = &value;
    } else if (!sets_union || !IsUnionMember(FieldNamed(schema, name.text()))) {
      merged.Add({{name.text(), Json::Raw(TextOfJson(value))}});
    }
  }
  const bool is_map = FormOf(schema) == ValueForm::kMap;
  const JsonValue absent;
  for (const auto [name, value] : patch.members()) {
    const std::optional<SchemaField> field = FieldNamed(schema, name.text());
    if (value.is_null() && (is_map || (field && !field->getType().isVoid()))) continue;
    const capnp::Type of_field = field ? field->getType() : capnp::Type();
    const auto old = replaced.find(std::string(name.text()));
    merged.Add(
        {{name.text(), Json::Raw(Merged(is_map ? EntryValueOf(schema).getType() : of_field,
                                        old == replaced.end() ? absent : *old->second, value))}});
  }
  return merged;
}

std::string Merged(capnp::Type type, const JsonValue& present, const JsonValue& patch) {
  if (FormOf(type) == ValueForm::kOptional) type = InnerOf(type.asStruct()).getType();
  if (!patch.is_object() || !type.isStruct()) return TextOfJson(patch);
  return MergedMembers(type.asStruct(), present, patch).text();
}

// A member of the state's union stands for all of them.
std::vector<SchemaField> PatchedFields(capnp::StructSchema state, const JsonValue& patch) {
  std::vector<SchemaField> fields;
  bool has_union = false;
  for (const auto [name, value] : patch.members()) {
    const std::optional<SchemaField> field = FieldNamed(state, name.text());
    if (!field) {
      std::vector<std::string> names;
      for (const auto known : state.getFields())
        names.emplace_back(known.getProto().getName().cStr());
      Throw(Failed(absl::StrCat("the state has no field ", QuotedJson(name.text()),
                                "; expected one of ", absl::StrJoin(names, ", "))));
    }
    has_union |= IsUnionMember(field);
    if (!IsUnionMember(field)) fields.push_back(*field);
  }
  if (!has_union) return fields;
  for (const auto member : state.getUnionFields()) fields.push_back(member);
  return fields;
}

}  // namespace

NodeQueries::Patch ReadPatch(JsonCalls& calls, const TypeSchema& type, const ShownActor& actor,
                             std::string_view json) {
  const std::optional<capnp::StructSchema>& state = type.state();
  if (!state) Throw(Failed(absl::StrCat("actors of type ", type.name(), " keep no state")));
  const JsonDocument patch(json);
  if (!patch.ok()) Throw(Failed("the patch is not valid JSON: " + patch.error()));
  if (!patch.root().is_object() || patch.root().size() == 0)
    Throw(Failed("expected the patch to be an object with the fields that change"));
  RefuseHiddenSecrets(patch.root());

  // Only the patched fields pass through JSON. The others keep their bytes.
  NodeQueries::Patch result;
  IncomingMessage whole(actor.snapshot, calls.origin());
  OutgoingMessage excerpt;
  auto present = excerpt.root().initAs<capnp::DynamicStruct>(*state);
  for (const SchemaField& field : PatchedFields(*state, patch.root())) {
    CopyField(field, whole.root().getAs<capnp::DynamicStruct>(*state), present);
    result.fields.push_back(static_cast<uint16_t>(field.getIndex()));
  }
  const SharedMap map = calls.map();
  if (map == nullptr) Throw(Disconnected("there is no cluster map yet"));
  const std::string present_json = ResultsToJson(present.asReader(), *map, type.plans());
  const JsonDocument present_document(present_json);
  if (!present_document.ok()) Throw(Failed("the state is nested too deeply for a patch"));

  OutgoingMessage values;
  FromJson(MergedMembers(*state, present_document.root(), patch.root()).text(),
           values.root().initAs<capnp::DynamicStruct>(*state), calls.origin(), *map,
           calls.hides_type, type.plans());
  result.values = values.Take();
  result.version = actor.version;
  return result;
}

}  // namespace troupe
