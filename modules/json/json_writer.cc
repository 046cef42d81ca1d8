// The functions of json_message.h and json.h that write JSON.
//
// The writer appends to one string while it walks the message, and needs no JSON library. Cap'n
// Proto's limit on the nesting of a message bounds its recursion.
#include <algorithm>
#include <charconv>
#include <cmath>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "capnp/schema.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/ref.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/json/json.h"
#include "troupe/json/json_message.h"
#include "troupe/json/service_names.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr int64_t kExactInteger = int64_t{1} << 53;  // Above this, JavaScript rounds integers.

class JsonWriter {
 public:
  enum class For : uint8_t { kReader, kOperator, kCaller, kService };

  JsonWriter(const ClusterState& map, For whom) : map_(map), for_(whom) {}

  std::string WriteRoot(capnp::DynamicStruct::Reader value) && {
    WriteFields(value);
    return std::move(out_);
  }

 private:
  void WriteFields(capnp::DynamicStruct::Reader value) {
    const NameStyle outer = style_;
    if (for_ == For::kService)
      style_ = StyleWithin(value.getSchema().getProto().getAnnotations(), outer);
    out_ += '{';
    const size_t first = out_.size();
    auto add = [&](capnp::StructSchema::Field field) {
      if (for_ == For::kService && IsAbsent(value, field)) return;
      if (out_.size() > first) out_ += ',';
      WriteName(field.getProto());
      out_ += ':';
      if (for_ == For::kOperator && IsSecret(field)) {
        out_ += QuotedJson(kHiddenSecret);
      } else {
        const char* const outer_field = std::exchange(field_, field.getProto().getName().cStr());
        WriteField(value, field);
        field_ = outer_field;
      }
    };
    for (auto field : value.getSchema().getNonUnionFields()) add(field);
    KJ_IF_MAYBE (member, value.which()) add(*member);
    out_ += '}';
    style_ = outer;
  }

  static bool IsAbsent(capnp::DynamicStruct::Reader value, capnp::StructSchema::Field field) {
    return FormOf(field.getType()) == ValueForm::kOptional &&
           !ReadOptional(value.get(field).as<capnp::DynamicStruct>());
  }

  // Takes a field or an enumerant.
  void WriteName(auto named) {
    const char* const name = named.getName().cStr();
    if (for_ != For::kService) return absl::StrAppend(&out_, "\"", name, "\"");
    out_ += QuotedJson(NameForService(name, named.getAnnotations(), style_));
  }

  void WriteText(std::string_view text) {
    const bool must_be_exact = for_ == For::kCaller || for_ == For::kService;
    if (must_be_exact && !IsUtf8(text)) {
      const std::string why =
          absl::StrCat("the field ", field_, " is not valid UTF-8, so JSON cannot carry it: cut ",
                       "texts only between letters, or declare it as Data");
      Throw(for_ == For::kService ? Failed(why)
                                  : Failed("the call has run, but " + why, ErrorCode::kResultGone));
    }
    out_ += QuotedJson(text);
  }

  void WriteField(capnp::DynamicStruct::Reader value, capnp::StructSchema::Field field) {
    const capnp::Type type = field.getType();
    const bool is_pointer = type.isStruct() || type.isInterface() || type.isAnyPointer();
    const bool is_unset = is_pointer && !field.getProto().isGroup() && !value.has(field);
    if (is_unset && (!type.isStruct() || IsRecursiveStruct(type))) {
      out_ += "null";
    } else {
      Write(value.get(field), type);
    }
  }

  void Write(capnp::DynamicValue::Reader value, capnp::Type type) {
    switch (value.getType()) {
      case capnp::DynamicValue::BOOL:
        out_ += value.as<bool>() ? "true" : "false";
        return;
      case capnp::DynamicValue::INT:
        return WriteInteger(value.as<int64_t>());
      case capnp::DynamicValue::UINT:
        return WriteInteger(value.as<uint64_t>());
      case capnp::DynamicValue::FLOAT:
        return type.which() == capnp::schema::Type::FLOAT32 ? WriteNumber(value.as<float>())
                                                            : WriteNumber(value.as<double>());
      case capnp::DynamicValue::TEXT: {
        const auto text = value.as<capnp::Text>();
        return WriteText({text.begin(), text.size()});
      }
      case capnp::DynamicValue::DATA: {
        const auto data = value.as<capnp::Data>().asChars();
        absl::StrAppend(&out_, "\"", absl::Base64Escape({data.begin(), data.size()}), "\"");
        return;
      }
      case capnp::DynamicValue::LIST:
        return WriteList(value.as<capnp::DynamicList>());
      case capnp::DynamicValue::ENUM:
        return WriteEnum(value.as<capnp::DynamicEnum>());
      case capnp::DynamicValue::STRUCT:
        return WriteStruct(value.as<capnp::DynamicStruct>());
      case capnp::DynamicValue::CAPABILITY: {
        auto hook = capnp::ClientHook::from(value.as<capnp::DynamicCapability>());
        const ActorId* actor = FindActor(*hook);
        return actor == nullptr ? void(out_ += "null") : WriteRef(*actor);
      }
      default:  // Void, and AnyPointer, whose schema is not known.
        out_ += "null";
        return;
    }
  }

  void WriteStruct(capnp::DynamicStruct::Reader value) {
    const capnp::StructSchema schema = value.getSchema();
    switch (const ValueForm form = FormOf(schema)) {
      case ValueForm::kPlain:
        if (schema.getProto().getId() != capnp::typeId<schema::ActorRef>())
          return WriteFields(value);
        return WriteRef(ReadActor(value.as<schema::ActorRef>()));
      case ValueForm::kBox:
        return Write(Unboxed(value), InnerOf(schema).getType());
      case ValueForm::kOptional:
        if (const auto some = ReadOptional(value)) return Write(*some, InnerOf(schema).getType());
        out_ += "null";
        return;
      case ValueForm::kMap:
      case ValueForm::kSet:
        return WriteEntries(value, form);
      case ValueForm::kTime:
      case ValueForm::kDuration:
        out_ += QuotedJson(FormatSpan(form, ReadSpan(value)));
        return;
    }
  }

  // A map or a set is stored as a list of entries, each with a key, and for a map with a value.
  void WriteEntries(capnp::DynamicStruct::Reader value, ValueForm form) {
    const capnp::StructSchema schema = value.getSchema();
    const auto key = EntryKeyOf(schema);
    out_ += form == ValueForm::kMap ? '{' : '[';
    const size_t first = out_.size();
    for (const auto item : value.get(EntriesOf(schema)).as<capnp::DynamicList>()) {
      const auto entry = item.as<capnp::DynamicStruct>();
      if (out_.size() > first) out_ += ',';
      const size_t name = out_.size();
      Write(entry.get(key), key.getType());
      if (form == ValueForm::kSet) continue;
      // In JSON, a name is always a string.
      if (out_[name] != '"') out_.replace(name, out_.npos, QuotedJson(out_.substr(name)));
      out_ += ':';
      const auto field = EntryValueOf(schema);
      Write(entry.get(field), field.getType());
    }
    out_ += form == ValueForm::kMap ? '}' : ']';
  }

  template <typename T>
  void WriteInteger(T value) {
    const bool exact = for_ == For::kService ||
                       (value <= static_cast<T>(kExactInteger) &&
                        (std::is_unsigned_v<T> || value >= static_cast<T>(-kExactInteger)));
    absl::StrAppend(&out_, exact ? "" : "\"", value, exact ? "" : "\"");
  }
  template <typename T>
  void WriteNumber(T value) {
    // JSON has no numbers for these. All others get the fewest digits that read back exactly.
    if (!std::isfinite(value)) {
      out_ += std::isnan(value) ? "\"NaN\"" : value > 0 ? "\"Infinity\"" : "\"-Infinity\"";
      return;
    }
    char digits[32];
    out_.append(digits, std::to_chars(digits, digits + sizeof digits, value).ptr);
  }
  void WriteList(capnp::DynamicList::Reader list) {
    out_ += '[';
    for (unsigned i = 0; i < list.size(); ++i) {
      if (i > 0) out_ += ',';
      Write(list[i], list.getSchema().getElementType());
    }
    out_ += ']';
  }
  // A newer program may have stored an enumerant for which this schema has no name.
  void WriteEnum(capnp::DynamicEnum value) {
    KJ_IF_MAYBE (known, value.getEnumerant()) {
      WriteName(known->getProto());
    } else {
      absl::StrAppend(&out_, value.getRaw());
    }
  }
  void WriteRef(const ActorId& actor) {
    out_ += actor.type == 0 ? "null" : QuotedJson(NameOf(actor, &map_));
  }

  const ClusterState& map_;
  const For for_;
  NameStyle style_ = NameStyle::kAsInSchema;
  const char* field_ = "";  // The innermost one that is being written.
  std::string out_;
};

}  // namespace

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

std::string ToJson(capnp::DynamicStruct::Reader message, const ClusterState& map) {
  return JsonWriter(map, JsonWriter::For::kReader).WriteRoot(message);
}

std::string ResultsToJson(capnp::DynamicStruct::Reader results, const ClusterState& map) {
  return JsonWriter(map, JsonWriter::For::kCaller).WriteRoot(results);
}

std::string ToJsonWithoutSecrets(capnp::DynamicStruct::Reader message, const ClusterState& map) {
  return JsonWriter(map, JsonWriter::For::kOperator).WriteRoot(message);
}

std::string internal::WriteServiceJson(
    capnp::StructSchema schema, const std::function<void(capnp::AnyPointer::Builder)>& write) {
  capnp::MallocMessageBuilder message;
  const auto root = message.getRoot<capnp::AnyPointer>();
  write(root);
  const ClusterState no_actors;
  return JsonWriter(no_actors, JsonWriter::For::kService)
      .WriteRoot(root.asReader().getAs<capnp::DynamicStruct>(schema));
}

}  // namespace troupe
