#include "troupe/http/json/type_schema.h"

#include <cmath>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "kj/debug.h"
#include "troupe/actors/names/renamed.h"
#include "troupe/actors/schemas.capnp.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

// Ids as in troupe.capnp.
constexpr uint64_t kTroupeFile = 0xd8a5f9c3b1e04672ull;
constexpr uint64_t kReadOnlyMark = 0xc0f8a7b2d3e41596ull;
constexpr uint64_t kDeadlineMark = 0x97d3f1a86c2e4b05ull;
constexpr uint64_t kWorkflowMark = 0xdb47f2a0c8196e53ull;
constexpr uint64_t kSignalMark = 0xa94c61e7d20b83f5ull;
// The annotations that change what a caller of the method may rely on.
constexpr std::pair<uint64_t, const char*> kMethodMarks[] = {
    {kReadOnlyMark, "readOnly"},
    {kWorkflowMark, "workflow"},
    {kSignalMark, "signal"},
};

std::string ShortNameOf(capnp::Schema schema) { return schema.getShortDisplayName().cStr(); }

// Returns nothing unless the field is a struct for which the schema sets a default.
std::optional<capnp::DynamicStruct::Reader> DefaultStructOf(capnp::StructSchema::Field field) {
  const auto proto = field.getProto();
  if (!proto.isSlot() || !proto.getSlot().getHadExplicitDefault()) return std::nullopt;
  const auto value = proto.getSlot().getDefaultValue();
  if (!value.isStruct()) return std::nullopt;
  return value.getStruct().getAs<capnp::DynamicStruct>(field.getType().asStruct());
}

// Writes schemas in the schema language of Cap'n Proto, for people who want to call the actors.
// Leaves out what they do not need, such as most annotations.
class SchemaPrinter {
 public:
  std::string Write(capnp::InterfaceSchema interface, std::optional<capnp::StructSchema> state) {
    std::string out;
    WriteInterface(interface, out);
    if (state) Use(*state);
    for (size_t i = 0; i < waiting_.size(); ++i) {
      const capnp::Schema schema = waiting_[i];
      out += '\n';
      if (schema.getProto().isEnum()) {
        WriteEnum(schema.asEnum(), out);
      } else {
        absl::StrAppend(&out, "struct ", ShortNameOf(schema),
                        FormOf(schema.asStruct()) == ValueForm::kBox ? " $Troupe.boxed" : "",
                        " {\n");
        WriteFields(schema.asStruct(), "  ", out);
        out += "}\n";
      }
    }
    return out;
  }

 private:
  void Use(capnp::Schema schema) {
    if (seen_.insert(schema.getProto().getId()).second) waiting_.push_back(schema);
  }

  std::string TypeName(capnp::Type type) {
    static constexpr const char* kNames[] = {"Void",    "Bool",    "Int8",   "Int16",  "Int32",
                                             "Int64",   "UInt8",   "UInt16", "UInt32", "UInt64",
                                             "Float32", "Float64", "Text",   "Data"};
    if (type.isList()) return absl::StrCat("List(", TypeName(type.asList().getElementType()), ")");
    if (type.isStruct()) {
      if (FormOf(type) != ValueForm::kPlain &&
          type.asStruct().getProto().getScopeId() == kTroupeFile)
        return BuiltInName(type.asStruct());
      Use(type.asStruct());
      return ShortNameOf(type.asStruct());
    }
    if (type.isEnum()) {
      Use(type.asEnum());
      return ShortNameOf(type.asEnum());
    }
    if (type.isInterface()) return ShortNameOf(type.asInterface());
    const auto which = static_cast<size_t>(type.which());
    return which < std::size(kNames) ? kNames[which] : "AnyPointer";
  }

  // Returns a name such as "Troupe.Set(Text)".
  std::string BuiltInName(capnp::StructSchema schema) {
    const std::string name = "Troupe." + ShortNameOf(schema);
    if (!schema.getProto().getIsGeneric()) return name;
    const auto types = schema.getBrandArgumentsAtScope(schema.getProto().getId());
    std::vector<std::string> arguments;
    for (unsigned i = 0; i < schema.getProto().getParameters().size(); ++i)
      arguments.push_back(TypeName(types[i]));
    return absl::StrCat(name, "(", absl::StrJoin(arguments, ", "), ")");
  }

  static std::string Default(capnp::StructSchema::Field field) {
    if (const auto value = DefaultStructOf(field)) return kj::str(" = ", *value).cStr();
    const auto value = DefaultOf(field);
    if (!value) return "";
    // In the schema language, the names of enums have no quotes.
    const std::string& text = value->text();
    return " = " + (field.getType().isEnum() ? text.substr(1, text.size() - 2) : text);
  }

  std::string Fields(capnp::StructSchema schema) {
    std::string out;
    for (auto field : schema.getFields()) {
      absl::StrAppend(&out, out.empty() ? "" : ", ", field.getProto().getName().cStr(), " :",
                      TypeName(field.getType()), Default(field));
    }
    return absl::StrCat("(", out, ")");
  }

  void WriteInterface(capnp::InterfaceSchema schema, std::string& out) {
    absl::StrAppend(&out, "interface ", ShortNameOf(schema), " ",
                    absl::StrFormat("@0x%016x", schema.getProto().getId()), " {\n");
    WriteMethods(schema, out);
    out += "}\n";
  }

  void WriteMethods(capnp::InterfaceSchema schema, std::string& out) {
    for (auto parent : schema.getSuperclasses()) WriteMethods(parent, out);
    for (auto method : schema.getMethods()) {
      const auto proto = method.getProto();
      absl::StrAppend(&out, "  ", proto.getName().cStr(), " @", method.getOrdinal(), " ",
                      Fields(method.getParamType()), " -> ",
                      method.isStreaming() ? "stream" : Fields(method.getResultType()));
      for (auto annotation : proto.getAnnotations()) {
        for (const auto& [id, name] : kMethodMarks) {
          if (annotation.getId() == id) absl::StrAppend(&out, " $Troupe.", name);
        }
      }
      out += ";\n";
    }
  }

  void WriteEnum(capnp::EnumSchema schema, std::string& out) {
    absl::StrAppend(&out, "enum ", ShortNameOf(schema), " {\n");
    for (auto enumerant : schema.getEnumerants()) {
      absl::StrAppend(&out, "  ", enumerant.getProto().getName().cStr(), " @",
                      enumerant.getOrdinal(), ";\n");
    }
    out += "}\n";
  }

  void WriteField(capnp::StructSchema::Field field, const std::string& indent, std::string& out) {
    const auto proto = field.getProto();
    absl::StrAppend(&out, indent, proto.getName().cStr());
    if (proto.isGroup()) {
      out += " :group {\n";
      WriteFields(field.getType().asStruct(), indent + "  ", out);
      absl::StrAppend(&out, indent, "}\n");
      return;
    }
    const auto ordinal = proto.getOrdinal();
    if (ordinal.isExplicit()) absl::StrAppend(&out, " @", ordinal.getExplicit());
    absl::StrAppend(&out, " :", TypeName(field.getType()), Default(field), ";\n");
  }

  void WriteFields(capnp::StructSchema schema, const std::string& indent, std::string& out) {
    for (auto field : schema.getNonUnionFields()) WriteField(field, indent, out);
    const auto members = schema.getUnionFields();
    if (members.size() == 0) return;
    absl::StrAppend(&out, indent, "union {\n");
    for (auto field : members) WriteField(field, indent + "  ", out);
    absl::StrAppend(&out, indent, "}\n");
  }

  std::set<uint64_t> seen_;
  std::vector<capnp::Schema> waiting_;
};

}  // namespace

std::optional<Json> DefaultOf(capnp::StructSchema::Field field) {
  const auto proto = field.getProto();
  if (!proto.isSlot() || !proto.getSlot().getHadExplicitDefault()) return std::nullopt;
  const auto value = proto.getSlot().getDefaultValue();
  switch (value.which()) {
    case capnp::schema::Value::BOOL:
      return Json(value.getBool());
    case capnp::schema::Value::INT8:
      return Json(value.getInt8());
    case capnp::schema::Value::INT16:
      return Json(value.getInt16());
    case capnp::schema::Value::INT32:
      return Json(value.getInt32());
    case capnp::schema::Value::INT64:
      return Json(value.getInt64());
    case capnp::schema::Value::UINT8:
      return Json(value.getUint8());
    case capnp::schema::Value::UINT16:
      return Json(value.getUint16());
    case capnp::schema::Value::UINT32:
      return Json(value.getUint32());
    case capnp::schema::Value::UINT64:
      return Json(value.getUint64());
    case capnp::schema::Value::FLOAT32:
      if (!std::isfinite(value.getFloat32())) return std::nullopt;
      return Json(value.getFloat32());
    case capnp::schema::Value::FLOAT64:
      if (!std::isfinite(value.getFloat64())) return std::nullopt;
      return Json(value.getFloat64());
    case capnp::schema::Value::TEXT:
      return Json(value.getText().cStr());
    case capnp::schema::Value::ENUM: {
      const auto names = field.getType().asEnum().getEnumerants();
      if (value.getEnum() >= names.size()) return std::nullopt;
      return Json(names[value.getEnum()].getProto().getName().cStr());
    }
    case capnp::schema::Value::STRUCT: {
      const ValueForm form = FormOf(field.getType());
      if (form != ValueForm::kTime && form != ValueForm::kDuration) return std::nullopt;
      return Json(FormatSpan(form, ReadSpan(*DefaultStructOf(field))));
    }
    default:
      return std::nullopt;
  }
}

TypeSchema::TypeSchema(const Payload& encoded) : encoded_(Payload::Copy(encoded.words())) {
  // Load the compiled schema of ActorRef first. Refs in messages can then be read and written with
  // the generated class ActorRef.
  loader_.loadCompiledTypeAndDependencies<schema::ActorRef>();
  capnp::FlatArrayMessageReader reader(encoded.words());
  const auto in = reader.getRoot<wire::TypeSchema>();
  for (auto node : in.getNodes()) loader_.load(node);
  id_ = in.getInterface();
  const capnp::Schema interface = loader_.get(id_);
  KJ_REQUIRE(interface.getProto().isInterface(), "the schema of an actor type has no interface");
  name_ = ShortNameOf(interface);
  AddMethods(interface.asInterface());
  for (auto& [name, method] : methods_) {
    for (auto error : in.getErrors()) {
      if (error.getInterface() == method.interface_id && error.getMethod() == method.id)
        method.errors.push_back(loader_.get(error.getId()).asStruct());
    }
  }
  if (in.getState() != 0) state_ = loader_.get(in.getState()).asStruct();
  state_version_ = in.getStateVersion();
  for (auto map : in.getMaps()) {
    maps_.push_back({TextOf(map.getName()), map.getCode().cStr(), std::nullopt});
    if (map.getValues() != 0) maps_.back().values = loader_.get(map.getValues()).asStruct();
  }
}

void TypeSchema::AddMethods(capnp::InterfaceSchema interface) {
  for (auto method : interface.getMethods()) {
    Method out{method.getProto().getName().cStr(), method, interface.getProto().getId(),
               method.getOrdinal()};
    out.plans = &plans_;
    out.params = method.getParamType();
    out.results = method.getResultType();
    for (auto annotation : method.getProto().getAnnotations()) {
      if (annotation.getId() == kReadOnlyMark) out.read_only = true;
      if (annotation.getId() == kDeadlineMark) {
        const auto duration = annotation.getValue().getStruct().getAs<schema::Timeout>();
        out.deadline = absl::Milliseconds(duration.getMilliseconds());
      }
    }
    methods_.emplace(out.name, out);
  }
  for (auto parent : interface.getSuperclasses()) AddMethods(parent);
}

const TypeSchema::Method* TypeSchema::Find(std::string_view method) const {
  if (const auto it = methods_.find(method); it != methods_.end()) return &it->second;
  for (const auto& [name, renamed] : methods_) {
    if (FormerNames(renamed.schema.getProto().getAnnotations()).contains(std::string(method)))
      return &renamed;
  }
  return nullptr;
}

const TypeSchema::Method* TypeSchema::Find(uint64_t interface_id, uint16_t method_id) const {
  for (const auto& [name, method] : methods_) {
    if (method.interface_id == interface_id && method.id == method_id) return &method;
  }
  return nullptr;
}

std::string TypeSchema::ToText() const {
  return SchemaPrinter().Write(loader_.get(id_).asInterface(), state_);
}

}  // namespace troupe
