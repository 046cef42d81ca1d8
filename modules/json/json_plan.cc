#include "troupe/json/json_plan.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "capnp/any.h"
#include "troupe/actors/names/renamed.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/json/json_message.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

capnp::ElementSize SizeInList(JsonPlan::Kind kind) {
  switch (kind) {
    case JsonPlan::Kind::VOID:
      return capnp::ElementSize::VOID;
    case JsonPlan::Kind::BOOL:
      return capnp::ElementSize::BIT;
    case JsonPlan::Kind::INT8:
    case JsonPlan::Kind::UINT8:
      return capnp::ElementSize::BYTE;
    case JsonPlan::Kind::INT16:
    case JsonPlan::Kind::UINT16:
    case JsonPlan::Kind::ENUM:
      return capnp::ElementSize::TWO_BYTES;
    case JsonPlan::Kind::INT32:
    case JsonPlan::Kind::UINT32:
    case JsonPlan::Kind::FLOAT32:
      return capnp::ElementSize::FOUR_BYTES;
    case JsonPlan::Kind::INT64:
    case JsonPlan::Kind::UINT64:
    case JsonPlan::Kind::FLOAT64:
      return capnp::ElementSize::EIGHT_BYTES;
    case JsonPlan::Kind::STRUCT:
      return capnp::ElementSize::INLINE_COMPOSITE;
    default:
      return capnp::ElementSize::POINTER;
  }
}

capnp::_::StructSize StructSizeOf(capnp::Type type) {
  if (!type.isStruct()) return {0, 0};
  const auto layout = type.asStruct().getProto().getStruct();
  return {layout.getDataWordCount(), layout.getPointerCount()};
}

// Takes a field or an enumerant.
JsonName JsonNameOf(auto named) {
  JsonName out;
  out.in_schema = named.getName().cStr();
  out.quoted = QuotedJson(out.in_schema);
  if (!HasNameForService(named.getAnnotations())) return out;
  for (const NameStyle style : {NameStyle::kAsInSchema, NameStyle::kSnakeCase}) {
    out.for_service[static_cast<size_t>(style)] =
        QuotedJson(NameForService(out.in_schema, named.getAnnotations(), style));
  }
  return out;
}

void TakeDefault(capnp::schema::Value::Reader value, JsonField& out) {
  using Default = capnp::schema::Value;
  switch (value.which()) {
    case Default::BOOL:
      out.default_bits = value.getBool();
      return;
    case Default::INT8:
      out.default_bits = static_cast<uint8_t>(value.getInt8());
      return;
    case Default::INT16:
      out.default_bits = static_cast<uint16_t>(value.getInt16());
      return;
    case Default::INT32:
      out.default_bits = static_cast<uint32_t>(value.getInt32());
      return;
    case Default::INT64:
      out.default_bits = static_cast<uint64_t>(value.getInt64());
      return;
    case Default::UINT8:
      out.default_bits = value.getUint8();
      return;
    case Default::UINT16:
      out.default_bits = value.getUint16();
      return;
    case Default::UINT32:
      out.default_bits = value.getUint32();
      return;
    case Default::UINT64:
      out.default_bits = value.getUint64();
      return;
    case Default::FLOAT32:
      out.default_bits = std::bit_cast<uint32_t>(value.getFloat32());
      return;
    case Default::FLOAT64:
      out.default_bits = std::bit_cast<uint64_t>(value.getFloat64());
      return;
    case Default::ENUM:
      out.default_bits = value.getEnum();
      return;
    case Default::TEXT:
      out.default_bytes = value.getText().asBytes();
      return;
    case Default::DATA:
      out.default_bytes = value.getData();
      return;
    case Default::LIST:
      out.default_object = value.getList().getAs<capnp::_::UncheckedMessage>();
      return;
    case Default::STRUCT:
      out.default_object = value.getStruct().getAs<capnp::_::UncheckedMessage>();
      return;
    default:  // The others have none, nor has a field whose type is a generic parameter.
      return;
  }
}

}  // namespace

// Where two members share a name, the first one keeps it.
void JsonNameIndex::Add(std::string_view name, JsonAnnotations annotations) {
  const unsigned index = count_++;
  current_.emplace(std::string(name), index);
  for (const std::string& former : FormerNames(annotations)) former_.emplace(former, index);
  if (const auto given = GivenJsonName(annotations)) {
    given_.emplace(std::string(*given), index);
    return;
  }
  for (std::string& spelling : FoldedSpellings(name, annotations))
    folded_.emplace(std::move(spelling), index);
}

std::optional<unsigned> JsonNameIndex::FindIn(const Indexes& indexes, std::string_view name) {
  const auto found = indexes.find(absl::string_view(name.data(), name.size()));
  return found == indexes.end() ? std::nullopt : std::optional(found->second);
}

std::optional<unsigned> JsonNameIndex::Find(std::string_view sent) const {
  const auto current = FindIn(current_, sent);
  return current ? current : FindFormer(sent);
}

std::optional<unsigned> JsonNameIndex::FindFormer(std::string_view sent) const {
  return FindIn(former_, sent);
}

std::optional<unsigned> JsonNameIndex::FindOfService(std::string_view sent) const {
  const auto given = FindIn(given_, sent);
  const auto folded = FindIn(folded_, Folded(sent));
  if (given && folded) return std::min(*given, *folded);
  return given ? given : folded;
}

JsonPlan::JsonPlan(capnp::Type type, const JsonPlan* element, const JsonPlans& owner)
    : type(type),
      kind(type.which()),
      form(FormOf(type)),
      element(element),
      size_in_list(SizeInList(kind)),
      struct_size(StructSizeOf(type)),
      is_actor_ref(type.isStruct() &&
                   type.asStruct().getProto().getId() == capnp::typeId<schema::ActorRef>()),
      has_snake_case(type.isStruct() && HasSnakeCase(type.asStruct().getProto().getAnnotations())),
      owner_(owner) {}

void JsonPlan::Compile() const {
  const std::lock_guard lock(compiling_);
  if (is_compiled_) return;
  Members out;
  if (type.isEnum()) {
    for (const auto enumerant : type.asEnum().getEnumerants()) {
      out.enumerants.push_back(JsonNameOf(enumerant.getProto()));
      out.index.Add(out.enumerants.back().in_schema, enumerant.getProto().getAnnotations());
    }
  } else {
    const capnp::StructSchema schema = type.asStruct();
    out.fields.reserve(schema.getFields().size());
    for (const auto field : schema.getFields()) {
      out.fields.push_back(CompileField(field));
      out.index.Add(out.fields.back().name.in_schema, field.getProto().getAnnotations());
    }
    for (const auto field : schema.getNonUnionFields())
      out.non_union.push_back(&out.fields[field.getIndex()]);
    for (const auto field : schema.getUnionFields())
      out.of_union.push_back(&out.fields[field.getIndex()]);
    out.is_recursive = IsRecursiveStruct(type);
  }
  members_ = std::move(out);
  is_compiled_.store(true, std::memory_order_release);
}

JsonField JsonPlan::CompileField(capnp::StructSchema::Field field) const {
  const auto proto = field.getProto();
  JsonField out;
  out.type = &owner_.Of(field.getType());
  out.discriminant_offset = type.asStruct().getProto().getStruct().getDiscriminantOffset();
  out.discriminant = proto.getDiscriminantValue();
  out.is_group = proto.isGroup();
  out.is_secret = IsSecret(field);
  out.name = JsonNameOf(proto);
  if (out.is_group) return out;
  out.offset = proto.getSlot().getOffset();
  out.has_explicit_default = proto.getSlot().getHadExplicitDefault();
  TakeDefault(proto.getSlot().getDefaultValue(), out);
  return out;
}

const JsonPlans& PlansOfCompiledSchemas() {
  static const JsonPlans& plans = *new JsonPlans;  // Threads may still use it while main() ends.
  return plans;
}

bool IsRecursiveStruct(capnp::Type type) {
  // A generic struct can have new arguments at each level, so that no type is ever seen twice.
  constexpr size_t kStructsMax = 256;
  if (!type.isStruct() || FormOf(type) != ValueForm::kPlain) return false;
  std::vector<capnp::StructSchema> found = {type.asStruct()};
  for (size_t i = 0; i < found.size(); ++i) {
    for (const auto field : found[i].getFields()) {
      const capnp::Type inner = Unboxed(field.getType());
      if (!inner.isStruct() || FormOf(inner) != ValueForm::kPlain) continue;
      if (inner.asStruct() == found[0] || found.size() > kStructsMax) return true;
      if (std::ranges::count(found, inner.asStruct()) == 0) found.push_back(inner.asStruct());
    }
  }
  return false;
}

}  // namespace troupe
