// The functions of the class Analysis that translate types of the schema to C++.
#include "analysis.h"
#include "annotations.h"
#include "literals.h"
#include "names.h"

namespace troupe::capnpc {
namespace {

using Type = capnp::schema::Type::Reader;

const char* ScalarName(Type type) {
  switch (type.which()) {
    case capnp::schema::Type::BOOL:
      return "bool";
    case capnp::schema::Type::INT8:
      return "int8_t";
    case capnp::schema::Type::INT16:
      return "int16_t";
    case capnp::schema::Type::INT32:
      return "int32_t";
    case capnp::schema::Type::INT64:
      return "int64_t";
    case capnp::schema::Type::UINT8:
      return "uint8_t";
    case capnp::schema::Type::UINT16:
      return "uint16_t";
    case capnp::schema::Type::UINT32:
      return "uint32_t";
    case capnp::schema::Type::UINT64:
      return "uint64_t";
    case capnp::schema::Type::FLOAT32:
      return "float";
    case capnp::schema::Type::FLOAT64:
      return "double";
    default:
      return nullptr;
  }
}

// Returns true for the schema type `Capability`, which accepts any interface.
bool IsCapability(Type type) {
  return type.isAnyPointer() && type.getAnyPointer().isUnconstrained() &&
         type.getAnyPointer().getUnconstrained().isCapability();
}

}  // namespace

// ---- Names

std::string Analysis::TypeName(const UsedType& used) const {
  const auto [type, within] = Resolve(used);
  if (const char* scalar = ScalarName(type)) return scalar;
  switch (type.which()) {
    case capnp::schema::Type::VOID:
      return "::capnp::Void";
    case capnp::schema::Type::TEXT:
      return "::capnp::Text";
    case capnp::schema::Type::DATA:
      return "::capnp::Data";
    case capnp::schema::Type::ENUM:
      return NameOf(schema_.Get(type.getEnum().getTypeId()),
                    Bind(type.getEnum().getBrand(), within));
    case capnp::schema::Type::STRUCT:
      return NameOf(schema_.Get(type.getStruct().getTypeId()),
                    Bind(type.getStruct().getBrand(), within));
    case capnp::schema::Type::INTERFACE:
      return NameOf(schema_.Get(type.getInterface().getTypeId()),
                    Bind(type.getInterface().getBrand(), within));
    case capnp::schema::Type::LIST:
      return "::capnp::List<" + TypeName({type.getList().getElementType(), within}) + ">";
    default:
      break;
  }
  if (type.isAnyPointer() && type.getAnyPointer().isUnconstrained()) {
    const auto any = type.getAnyPointer().getUnconstrained();
    if (any.isStruct()) return "::capnp::AnyStruct";
    if (any.isList()) return "::capnp::AnyList";
    if (any.isCapability()) return "::capnp::Capability";
  }
  return "::capnp::AnyPointer";
}

// Returns nullopt for a field of type Void, which has no content. Call this only if messages
// between actors can contain the field's type.
std::optional<Field> Analysis::FieldOf(const std::string& holder,
                                       capnp::schema::Field::Reader field, const Bindings& within) {
  const auto used = Resolve({field.getSlot().getType(), within});
  const auto type = used.type;
  if (type.isVoid()) return std::nullopt;
  const std::string name = NameOrRenamed(field.getName().cStr(), field.getAnnotations());
  Field out;
  out.name = SnakeCase(name);
  out.accessor = Pascal(name);
  out.type = TypeName(used);
  if (ScalarName(type) != nullptr || type.isEnum()) {
    out.kind = Kind::kScalar;
    out.initial = type.isBool() ? "false" : type.isEnum() ? "{}" : "0";
  } else if (type.isText() || type.isData()) {
    out.kind = Kind::kBytes;
    out.type = "::std::string";
  } else if (type.isInterface() && !IsActor(schema_.Get(type.getInterface().getTypeId()))) {
    out.kind = Kind::kAnyRef;
    out.interface = out.type;
    out.type = "::troupe::AnyRef";
  } else if (type.isInterface()) {
    Include(schema_.Get(type.getInterface().getTypeId()));
    out.kind = Kind::kRef;
    out.type += "::Ref";
  } else if (IsCapability(type)) {
    out.kind = Kind::kAnyRef;
    out.type = "::troupe::AnyRef";
  } else if (type.isStruct() && IsValue(schema_.Get(type.getStruct().getTypeId()))) {
    out.kind = Kind::kValue;
    out.type = NeedValue(type);
  } else {
    const bool any = type.isAnyPointer() && (!type.getAnyPointer().isUnconstrained() ||
                                             type.getAnyPointer().getUnconstrained().isAnyKind());
    out.kind = any ? Kind::kAny : Kind::kReader;
    out.type += "::Reader";
  }
  out_.any_refs |= out.kind == Kind::kAnyRef;
  SetDefault(holder, field.getSlot(), out);
  return out;
}

void Analysis::SetDefault(const std::string& holder, capnp::schema::Field::Slot::Reader slot,
                          Field& out) const {
  const auto value = slot.getDefaultValue();
  if (out.kind == Kind::kValue && slot.getHadExplicitDefault()) {
    // An empty reader returns the default value of the field.
    out.initial = out.type + "::Read(" + holder + "::Reader().get" + out.accessor + "())";
  }
  if (out.kind != Kind::kScalar && out.kind != Kind::kBytes) return;
  auto literal = Literal(value);
  if (value.isEnum() && value.getEnum() != 0) {
    const auto enumerants =
        schema_.Get(slot.getType().getEnum().getTypeId()).getEnum().getEnumerants();
    const auto enumerant = enumerants[value.getEnum()];
    literal = out.type + "::" +
              UpperCase(NameOrRenamed(enumerant.getName().cStr(), enumerant.getAnnotations()));
  }
  if (!literal.empty()) out.initial = literal;
  if (!slot.getHadExplicitDefault()) return;
  out.default_value = !literal.empty() ? literal : out.kind == Kind::kBytes ? "\"\"" : out.initial;
}

// ---- What can be in a message

bool Analysis::SendableStruct(Node node, const Bindings& within, Seen& seen,
                              std::string& why) const {
  constexpr size_t kNameMax = 2000;
  const auto name = NameOf(node, within);
  if (name.size() > kNameMax) {
    why = "is a struct that holds itself with ever longer type parameters: C++ has no such types";
    return false;
  }
  if (!seen.insert(name).second) return true;
  for (auto field : node.getStruct().getFields()) {
    const bool group = !field.isSlot();
    if (group ? !SendableStruct(schema_.Get(field.getGroup().getTypeId()), within, seen, why)
              : !Sendable({field.getSlot().getType(), within}, seen, why)) {
      if (why.starts_with("is ")) {
        why = "holds `" + std::string(field.getName().cStr()) + "`, which " + why;
      }
      return false;
    }
  }
  return true;
}

bool Analysis::Sendable(const UsedType& used, Seen& seen, std::string& why) const {
  const auto [type, within] = Resolve(used);
  switch (type.which()) {
    case capnp::schema::Type::LIST:
      return Sendable({type.getList().getElementType(), within}, seen, why);
    case capnp::schema::Type::STRUCT:
      return SendableStruct(schema_.Get(type.getStruct().getTypeId()),
                            Bind(type.getStruct().getBrand(), within), seen, why);
    case capnp::schema::Type::INTERFACE: {
      const Node node = schema_.Get(type.getInterface().getTypeId());
      // An interface with type parameters cannot be marked as an actor. It is accepted here,
      // because an actor can extend it.
      if (IsActor(node) || node.getIsGeneric()) return true;
      const auto name = schema_.ShortName(node);
      why = "is a capability of " + name +
            ", which is no actor: only refs of actors can be sent and kept. Give " + name +
            " the annotation $Troupe.actor, or pass a key";
      return false;
    }
    default:
      return true;
  }
}

// ---- Structs

bool Analysis::Plain(Node node, int& fields, std::set<uint64_t>& within) const {
  if (!node.isStruct() || node.getIsGeneric() || !within.insert(node.getId()).second) return false;
  const auto layout = node.getStruct();
  const bool here = schema_.FileOf(node).getId() == requested_.getId();
  if (!here && !layout.getIsGroup() && Find(node.getAnnotations(), annotation::kValue).times == 0)
    return false;
  if (layout.getDiscriminantCount() > 0 || layout.getIsGroup()) fields += kValueFieldsMax;
  for (auto field : layout.getFields()) {
    ++fields;
    if (layout.getDiscriminantCount() > 0 && field.getName() == "which") return false;
    if (field.isGroup()) {
      if (!Plain(schema_.Get(field.getGroup().getTypeId()), fields, within)) return false;
      continue;
    }
    const auto type = field.getSlot().getType();
    if (type.isList() && field.getSlot().getHadExplicitDefault()) return false;
    if (!Plain(type, fields, within)) return false;
  }
  within.erase(node.getId());
  return true;
}

bool Analysis::Plain(Type type, int& fields, std::set<uint64_t>& within) const {
  if (type.isStruct()) return Plain(schema_.Get(type.getStruct().getTypeId()), fields, within);
  if (type.isAnyPointer()) return IsCapability(type);
  if (type.isList()) {
    fields += kValueFieldsMax;
    const auto item = type.getList().getElementType();
    if (item.isInterface()) return IsActor(schema_.Get(item.getInterface().getTypeId()));
    return !item.isAnyPointer() && !item.isVoid() && Plain(item, fields, within);
  }
  Seen seen;
  std::string why;
  return Sendable({type, nullptr}, seen, why);
}

bool Analysis::CanBeValue(Node node) const {
  int fields = 0;
  std::set<uint64_t> within;
  return Plain(node, fields, within);
}

bool Analysis::IsValue(Node node) const {
  int fields = 0;
  std::set<uint64_t> within;
  const bool asked = Find(node.getAnnotations(), annotation::kValue).times > 0;
  return Plain(node, fields, within) && (asked || fields <= kValueFieldsMax);
}

// Returns `name`, with underscores added until neither the struct itself nor a type within it has
// this name.
std::string Analysis::FreeName(Node node, std::string name) const {
  auto taken = [&] {
    if (CppName(node) == name) return true;
    for (auto nested : node.getNestedNodes()) {
      if (nested.getName() == name.c_str()) return true;
    }
    if (!node.isStruct()) return false;
    for (auto field : node.getStruct().getFields()) {
      if (field.isGroup() && CppName(schema_.Get(field.getGroup().getTypeId())) == name)
        return true;
    }
    return false;
  };
  while (taken()) name += '_';
  return name;
}

std::string Analysis::NeedValue(Node node) {
  const auto type = NameOf(node);
  const auto local = ValueName(node);
  Include(node);
  const bool here = schema_.FileOf(node).getId() == requested_.getId();
  // CheckNode() reports a struct that cannot be a value.
  if (here && values_.insert(node.getId()).second && CanBeValue(node)) {
    ValueStruct value{type,
                      Relative(node) + "::" + local,
                      local,
                      schema_.DocOf(node.getId()),
                      {},
                      true,
                      node.getStruct().getDiscriminantCount() > 0};
    if (value.doc.empty()) value.doc = schema_.ShortName(node) + " as a C++ value.";
    for (auto field : node.getStruct().getFields()) {
      Field member = MemberOf(type, field);
      if (member.kind != Kind::kVoid || !member.choice.empty()) value.fields.push_back(member);
    }
    Declare(node, "struct " + local + ";");
    out_.values.push_back(std::move(value));
  }
  return type + "::" + local;
}

std::string Analysis::NeedValue(Type type) {
  if (type.isList()) return "::std::vector<" + NeedValue(type.getList().getElementType()) + ">";
  if (type.isStruct()) return NeedValue(schema_.Get(type.getStruct().getTypeId()));
  if (type.isText() || type.isData()) return "::std::string";
  if (type.isInterface()) Include(schema_.Get(type.getInterface().getTypeId()));
  return TypeName({type, nullptr}) + (type.isInterface() ? "::Ref" : "");
}

// Like FieldOf(), but within a value, where nothing can be a reader.
Field Analysis::MemberOf(const std::string& holder, capnp::schema::Field::Reader field) {
  const std::string name = NameOrRenamed(field.getName().cStr(), field.getAnnotations());
  Field out;
  out.name = SnakeCase(name);
  out.accessor = Pascal(name);
  out.kind = field.isGroup() ? Kind::kValue : Kind::kVoid;
  if (field.isGroup()) out.type = NeedValue(schema_.Get(field.getGroup().getTypeId()));
  if (field.isSlot()) out = FieldOf(holder, field, nullptr).value_or(out);
  if (out.kind == Kind::kReader) {
    out.kind = field.getSlot().getType().isList() ? Kind::kList : Kind::kValue;
    out.type = NeedValue(field.getSlot().getType());
    SetDefault(holder, field.getSlot(), out);
  }
  if (field.getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT)
    out.choice = holder + "::" + UpperCase(name);
  return out;
}

}  // namespace troupe::capnpc
