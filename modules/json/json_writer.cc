// The functions of json_message.h and json.h that write JSON.
//
// The writer appends to one text while it walks the message and its plan (json_plan.h). Cap'n
// Proto's limit on the nesting of a message bounds its recursion.
#include <cmath>
#include <type_traits>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "capnp/schema.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/values.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/ref.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/json/json.h"
#include "troupe/json/json_message.h"
#include "troupe/json/json_output.h"
#include "troupe/json/json_plan.h"
#include "troupe/json/json_slots.h"
#include "troupe/json/service_names.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

constexpr int64_t kExactInteger = int64_t{1} << 53;  // Above this, JavaScript rounds integers.

class JsonWriter {
 public:
  enum class For : uint8_t { kReader, kOperator, kCaller, kService };

  JsonWriter(const ClusterState& map, For whom) : map_(map), for_(whom) {}

  std::string WriteRoot(capnp::DynamicStruct::Reader value, const JsonPlans& plans) && {
    WriteFields(RawStructOf(value), plans.Of(value.getSchema()));
    return std::move(out_).Take();
  }
  void WriteEachField(capnp::DynamicStruct::Reader root, const JsonPlans& plans,
                      TakeJsonField take) {
    const RawStructReader value = RawStructOf(root);
    const JsonPlan& plan = plans.Of(root.getSchema());
    const JsonField* const member = MemberOfUnion(value, plan);
    for (unsigned index = 0; const JsonField& field : plan.members().fields) {
      if (!field.is_in_union() || &field == member) {
        out_.Truncate(0);
        WriteField({value, field});
        take(index, out_.text());
      }
      ++index;
    }
  }

 private:
  using Kind = JsonPlan::Kind;

  void WriteFields(const RawStructReader& value, const JsonPlan& plan) {
    const NameStyle outer_style = style_;
    const JsonField* const outer_field = field_;
    if (plan.has_snake_case) style_ = NameStyle::kSnakeCase;
    out_.Add('{');
    const size_t first = out_.size();
    const auto add = [&](const JsonField& field) {
      const FieldSource source{value, field};
      if (for_ == For::kService && IsAbsent(source)) return;
      if (out_.size() > first) out_.Add(',');
      WriteName(field.name);
      out_.Add(':');
      field_ = &field;
      WriteField(source);
    };
    for (const JsonField* field : plan.members().non_union) add(*field);
    if (const JsonField* member = MemberOfUnion(value, plan)) add(*member);
    out_.Add('}');
    field_ = outer_field;
    style_ = outer_style;
  }

  // Returns null if there is no union, or if a newer program has set a member that is unknown here.
  static const JsonField* MemberOfUnion(const RawStructReader& value, const JsonPlan& plan) {
    const auto& members = plan.members().of_union;
    if (members.empty()) return nullptr;
    const auto which = value.getDataField<uint16_t>(members[0]->discriminant_offset);
    return which < members.size() ? members[which] : nullptr;
  }
  static bool HasValue(const RawStructReader& optional, const JsonPlan& plan) {
    return MemberOfUnion(optional, plan) == &plan.inner();
  }
  static bool IsAbsent(FieldSource source) {
    const JsonPlan& plan = *source.field.type;
    return plan.form == ValueForm::kOptional && !HasValue(source.Struct(), plan);
  }

  void WriteName(const JsonName& name) {
    if (for_ != For::kService) return out_.Add(name.quoted);
    const std::string& quoted = name.for_service[static_cast<size_t>(style_)];
    if (quoted.empty()) {
      Throw(Failed(absl::StrCat(
          std::string(name.in_schema),
          " was renamed more than once: say by $Troupe.jsonName what the service calls it")));
    }
    out_.Add(quoted);
  }

  void WriteText(capnp::Text::Reader text) {
    const bool is_utf8 = out_.AddQuoted({text.begin(), text.size()});
    if (is_utf8 || (for_ != For::kCaller && for_ != For::kService)) return;
    const std::string why =
        absl::StrCat("the field ", std::string(field_->name.in_schema),
                     " is not valid UTF-8, so JSON cannot carry it: cut texts only between "
                     "letters, or declare it as Data");
    Throw(for_ == For::kService ? Failed(why)
                                : Failed("the call has run, but " + why, ErrorCode::kResultGone));
  }

  void WriteField(FieldSource source) {
    const JsonField& field = source.field;
    const JsonPlan& plan = *field.type;
    const bool is_pointer = plan.kind == Kind::INTERFACE || plan.kind == Kind::ANY_POINTER ||
                            (plan.kind == Kind::STRUCT && !field.is_group);
    if (field.is_secret && for_ == For::kOperator) {
      out_.AddQuoted(kHiddenSecret);
    } else if (is_pointer && source.Pointer().isNull() &&
               (plan.kind != Kind::STRUCT || plan.members().is_recursive)) {
      out_.Add("null");
    } else {
      Write(source, plan);
    }
  }

  // Takes a FieldSource or an ElementSource.
  template <typename Source>
  void Write(Source source, const JsonPlan& plan) {
    switch (plan.kind) {
      case Kind::BOOL:
        return source.template Get<bool>() ? out_.Add("true") : out_.Add("false");
      case Kind::INT8:
        return WriteInteger<int64_t>(source.template Get<int8_t>());
      case Kind::INT16:
        return WriteInteger<int64_t>(source.template Get<int16_t>());
      case Kind::INT32:
        return WriteInteger<int64_t>(source.template Get<int32_t>());
      case Kind::INT64:
        return WriteInteger<int64_t>(source.template Get<int64_t>());
      case Kind::UINT8:
        return WriteInteger<uint64_t>(source.template Get<uint8_t>());
      case Kind::UINT16:
        return WriteInteger<uint64_t>(source.template Get<uint16_t>());
      case Kind::UINT32:
        return WriteInteger<uint64_t>(source.template Get<uint32_t>());
      case Kind::UINT64:
        return WriteInteger<uint64_t>(source.template Get<uint64_t>());
      case Kind::FLOAT32:
        return WriteNumber(source.template Get<float>());
      case Kind::FLOAT64:
        return WriteNumber(source.template Get<double>());
      case Kind::ENUM:
        return WriteEnum(source.template Get<uint16_t>(), plan);
      case Kind::TEXT:
        return WriteText(source.template Blob<capnp::Text>());
      case Kind::DATA:
        return WriteData(source.template Blob<capnp::Data>());
      case Kind::LIST:
        return WriteList(source.List(*plan.element), *plan.element);
      case Kind::STRUCT:
        return WriteStruct(source.Struct(), plan);
      case Kind::INTERFACE:
        return WriteCapability(source.Pointer().getCapability());
      default:  // Void, and AnyPointer, whose schema is not known.
        return out_.Add("null");
    }
  }
  void WriteValueOf(const RawStructReader& value, const JsonField& field) {
    Write(FieldSource{value, field}, *field.type);
  }

  void WriteStruct(const RawStructReader& value, const JsonPlan& plan) {
    switch (plan.form) {
      case ValueForm::kPlain:
        if (!plan.is_actor_ref) return WriteFields(value, plan);
        return WriteRef(ReadActor(schema::ActorRef::Reader(value)));
      case ValueForm::kOptional:
        if (!HasValue(value, plan)) return out_.Add("null");
        [[fallthrough]];
      case ValueForm::kBox:
        return WriteValueOf(value, plan.inner());
      case ValueForm::kMap:
      case ValueForm::kSet:
        return WriteEntries(value, plan);
      case ValueForm::kTime:
      case ValueForm::kDuration:  // A Time has the same fields.
        out_.AddQuoted(
            FormatSpan(plan.form, plain::Duration::Read(schema::Duration::Reader(value))));
        return;
    }
  }

  // A map or a set is stored as a list of entries, each with a key, and for a map with a value.
  void WriteEntries(const RawStructReader& value, const JsonPlan& plan) {
    const bool is_map = plan.form == ValueForm::kMap;
    const JsonPlan& entry_plan = *plan.entries().type->element;
    const auto& fields = entry_plan.members().fields;
    const RawListReader entries = FieldSource{value, plan.entries()}.List(entry_plan);
    out_.Add(is_map ? '{' : '[');
    for (unsigned i = 0; i < entries.size(); ++i) {
      const RawStructReader entry = entries.getStructElement(i);
      if (i > 0) out_.Add(',');
      const size_t name = out_.size();
      WriteValueOf(entry, fields[0]);
      if (!is_map) continue;
      if (out_.text()[name] != '"') {  // In JSON, a name is always a string.
        const std::string key(out_.text().substr(name));
        out_.Truncate(name);
        out_.AddQuoted(key);
      }
      out_.Add(':');
      WriteValueOf(entry, fields[1]);
    }
    out_.Add(is_map ? '}' : ']');
  }

  template <typename T>
  void WriteInteger(T value) {
    const bool exact = for_ == For::kService ||
                       (value <= static_cast<T>(kExactInteger) &&
                        (std::is_unsigned_v<T> || value >= static_cast<T>(-kExactInteger)));
    if (!exact) out_.Add('"');
    out_.AddNumber(value);
    if (!exact) out_.Add('"');
  }
  template <typename T>
  void WriteNumber(T value) {
    if (std::isfinite(value)) return out_.AddNumber(value);
    // JSON has no numbers for these.
    out_.Add(std::isnan(value) ? "\"NaN\"" : value > 0 ? "\"Infinity\"" : "\"-Infinity\"");
  }
  void WriteData(capnp::Data::Reader data) {
    out_.Add('"');
    out_.Add(absl::Base64Escape({data.asChars().begin(), data.size()}));
    out_.Add('"');
  }
  void WriteList(const RawListReader& list, const JsonPlan& element) {
    out_.Add('[');
    for (unsigned i = 0; i < list.size(); ++i) {
      if (i > 0) out_.Add(',');
      Write(ElementSource{list, i}, element);
    }
    out_.Add(']');
  }
  // A newer program may have stored an enumerant for which this schema has no name.
  void WriteEnum(uint16_t value, const JsonPlan& plan) {
    const auto& names = plan.members().enumerants;
    value < names.size() ? WriteName(names[value]) : out_.AddNumber(value);
  }
  void WriteCapability(kj::Own<capnp::ClientHook> hook) {
    const ActorId* actor = FindActor(*hook);
    actor == nullptr ? out_.Add("null") : WriteRef(*actor);
  }
  void WriteRef(const ActorId& actor) {
    if (actor.type == 0) return out_.Add("null");
    out_.AddQuoted(NameOf(actor, &map_));
  }

  const ClusterState& map_;
  const For for_;
  NameStyle style_ = NameStyle::kAsInSchema;  // That of the structs around the value.
  const JsonField* field_ = nullptr;          // The innermost one that is being written.
  JsonOutput out_;
};

}  // namespace

std::string ToJson(capnp::DynamicStruct::Reader message, const ClusterState& map,
                   const JsonPlans& plans) {
  return JsonWriter(map, JsonWriter::For::kReader).WriteRoot(message, plans);
}

std::string ResultsToJson(capnp::DynamicStruct::Reader results, const ClusterState& map,
                          const JsonPlans& plans) {
  return JsonWriter(map, JsonWriter::For::kCaller).WriteRoot(results, plans);
}

std::string ToJsonWithoutSecrets(capnp::DynamicStruct::Reader message, const ClusterState& map,
                                 const JsonPlans& plans) {
  return JsonWriter(map, JsonWriter::For::kOperator).WriteRoot(message, plans);
}

void ForEachFieldWithoutSecrets(capnp::DynamicStruct::Reader message, const ClusterState& map,
                                const JsonPlans& plans, TakeJsonField take) {
  JsonWriter(map, JsonWriter::For::kOperator).WriteEachField(message, plans, take);
}

std::string internal::WriteServiceJson(
    capnp::StructSchema schema, const std::function<void(capnp::AnyPointer::Builder)>& write) {
  capnp::MallocMessageBuilder message;
  const auto root = message.getRoot<capnp::AnyPointer>();
  write(root);
  const ClusterState no_actors;
  return JsonWriter(no_actors, JsonWriter::For::kService)
      .WriteRoot(root.asReader().getAs<capnp::DynamicStruct>(schema), PlansOfCompiledSchemas());
}

}  // namespace troupe
