#include "analysis.h"

#include <algorithm>
#include <map>
#include <utility>

#include "annotations.h"
#include "literals.h"
#include "names.h"
#include "taken_names.h"
#include "troupe/actors/names/index_name.h"
#include "workflow_schema.h"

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

// The structs of troupe.capnp that have a plain form of their own.
constexpr uint64_t kMap = capnp::typeId<schema::Map<>>();
constexpr uint64_t kSet = capnp::typeId<schema::Set<>>();
constexpr uint64_t kOptional = capnp::typeId<schema::Optional<>>();
constexpr uint64_t kTime = capnp::typeId<schema::Time>();
constexpr uint64_t kDuration = capnp::typeId<schema::Duration>();
constexpr uint64_t kActorRef = capnp::typeId<schema::ActorRef>();

bool Has(Node node, uint64_t annotation) {
  return Find(node.getAnnotations(), annotation).times > 0;
}

bool IsContainer(Node node) {
  return node.getId() == kMap || node.getId() == kSet || node.getId() == kOptional;
}

// Returns true if the struct's plain form is not a generated Value.
bool HasOwnForm(Node node) {
  return IsContainer(node) || node.getId() == kTime || node.getId() == kDuration ||
         node.getId() == kActorRef || Has(node, annotation::kBoxed) ||
         Has(node, annotation::kCppClass);
}

// Returns the types in the parentheses of a container, such as Text and Money for Map(Text, Money).
// Without parentheses, the result is empty.
std::vector<UsedType> ArgumentsOf(Node container, const Bindings& bindings) {
  if (bindings == nullptr || !bindings->contains(container.getId())) return {};
  return bindings->at(container.getId());
}

// Returns the type of the number or enum in a box, or nullopt if the struct is no valid box.
std::optional<Type> InBox(Node node) {
  const auto fields = node.getStruct().getFields();
  if (!Has(node, annotation::kBoxed) || node.getIsGeneric() || fields.size() != 1 ||
      !fields[0].isSlot() || fields[0].getSlot().getHadExplicitDefault() ||
      NameOrRenamed(fields[0].getName().cStr(), fields[0].getAnnotations()) != "value")
    return std::nullopt;
  const auto type = fields[0].getSlot().getType();
  if (ScalarName(type) == nullptr && !type.isEnum()) return std::nullopt;
  return type;
}

// Returns true if the field's type may mention a generated class. The classes Ref come before
// these, so their default arguments cannot make a value of such a type.
bool NamesAClass(const Field& field) {
  return field.codec.find("::Struct<") != std::string::npos ||
         field.codec.find("::TypedRef<") != std::string::npos;
}

std::string FormNamed(const std::string& name) { return "::troupe::form::" + name; }

// Returns the form of a list of `item`, which has the type `type`.
std::string FormOfList(Type type, const Field& item) {
  if (type.isBool()) return FormNamed("Bools");
  if (type.isVoid()) return FormNamed("Voids");
  if (item.kind == Kind::kScalar) return FormNamed("Numbers");
  if (item.form == FormNamed("Opaque")) return item.form;
  return FormNamed((type.isStruct() ? "Structs<" : "Pointers<") + item.form + ">");
}

struct TakenName {
  uint64_t id;
  const char* name;
};

constexpr TakenName kOurs[] = {
    {annotation::kActor, "actor"},       {annotation::kReadOnly, "readOnly"},
    {annotation::kDeadline, "deadline"}, {annotation::kReader, "reader"},
    {annotation::kThrows, "throws"},     {annotation::kWorkflow, "workflow"},
    {annotation::kSignal, "signal"}};

}  // namespace

Analysis::Analysis(Schema& schema, capnp::schema::CodeGeneratorRequest::RequestedFile::Reader file)
    : schema_(schema), requested_(file) {}

File Analysis::Run() {
  const Node file = schema_.Get(requested_.getId());
  out_.schema = file.getDisplayName().cStr();
  out_.namespaces = NamespacesOf(file);
  NoteHiddenNames();
  NoteHiddenNamespaces();
  CheckAnnotations();
  AddValues();
  for (auto node : InFile(&Node::isInterface)) {
    if (IsActor(node)) AddInterface(node);
  }
  return std::move(out_);
}

// ---- Declarations

// Returns those declarations in the file for which `is` returns true, such as all structs. They are
// in the order of the schema's text, as far as the compiler's request shows that order.
std::vector<Node> Analysis::InFile(bool (Node::*is)() const) const {
  std::vector<Node> out;
  std::vector<Node> scopes = {schema_.Get(requested_.getId())};
  while (!scopes.empty()) {
    const Node scope = scopes.back();
    scopes.pop_back();
    if ((scope.*is)()) out.push_back(scope);
    auto nested = scope.getNestedNodes();
    for (unsigned i = nested.size(); i-- > 0;) {
      if (schema_.Has(nested[i].getId())) scopes.push_back(schema_.Get(nested[i].getId()));
    }
  }
  return out;
}

void Analysis::NoteHiddenNames() {
  // Collects the names in generated code that could hide a type. Includes the method names of
  // interfaces in other files, because an actor in this file may inherit these methods.
  for (const auto& [id, node] : schema_.nodes()) {
    if (node.getScopeId() != requested_.getId() &&
        schema_.FileOf(node).getId() == requested_.getId()) {
      hidden_.insert(CppName(node));
    }
    if (node.isStruct() && schema_.FileOf(node).getId() == requested_.getId()) {
      for (auto field : node.getStruct().getFields()) {  // For the functions that make a union.
        if (field.getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT)
          hidden_.insert(Pascal(NameOrRenamed(field.getName().cStr(), field.getAnnotations())));
      }
    }
    if (!node.isInterface()) continue;
    for (auto method : node.getInterface().getMethods()) {
      const auto name = MethodName(method);
      for (const char* suffix : {"", "With", "Params", "Results", "Context", "Reply"}) {
        hidden_.insert(name + suffix);
      }
    }
  }
}

// Finds the namespaces in kUsedNamespaces (std, kj, ...) that a namespace of the user may shadow in
// this file. For example, within the namespace mrp::shape, `std` means mrp::std if an included file
// declares a namespace mrp::std.
void Analysis::NoteHiddenNamespaces() {
  const auto& ours = out_.namespaces;
  for (const char* name : kUsedNamespaces) {
    if (ours.size() > 1) out_.hidden.insert(name);
    for (const auto& [id, node] : schema_.nodes()) {
      if (!node.isFile() || ours.empty()) continue;
      const auto theirs = NamespacesOf(node);
      if (theirs.size() > 1 && theirs[0] == ours[0] && theirs[1] == name) out_.hidden.insert(name);
    }
  }
}

bool Analysis::IsActor(Node node) const {
  return node.isInterface() && Find(node.getAnnotations(), annotation::kActor).times > 0;
}

// Returns true if the interface is marked $Troupe.actor, or extends an interface that is.
bool Analysis::ExtendsAnActor(Node node) const {
  if (IsActor(node)) return true;
  for (auto parent : node.getInterface().getSuperclasses()) {
    if (ExtendsAnActor(schema_.Get(parent.getId()))) return true;
  }
  return false;
}

std::string Analysis::CppName(Node node) const {
  if (node.isStruct() && node.getStruct().getIsGroup()) {
    for (auto field : schema_.Get(node.getScopeId()).getStruct().getFields()) {
      if (field.isGroup() && field.getGroup().getTypeId() == node.getId())
        return Pascal(NameOrRenamed(field.getName().cStr(), field.getAnnotations()));
    }
  }
  return NameOrRenamed(schema_.ShortName(node), node.getAnnotations());
}

std::string Analysis::Relative(Node node, const Bindings& bindings) const {
  std::string out;
  for (; !node.isFile(); node = schema_.Get(node.getScopeId())) {
    std::string part = CppName(node);
    if (const unsigned count = node.getParameters().size(); count > 0) {
      std::string arguments;
      const std::vector<UsedType> none;
      const auto it = bindings == nullptr
                          ? std::map<uint64_t, std::vector<UsedType>>::const_iterator()
                          : bindings->find(node.getId());
      const auto& types = bindings == nullptr || it == bindings->end() ? none : it->second;
      for (unsigned i = 0; i < types.size() && i < count; ++i) {
        arguments += (i == 0 ? "" : ", ") +
                     (types[i].type.isVoid() ? "::capnp::AnyPointer" : TypeName(types[i]));
      }
      part += "<" + arguments + ">";  // AnyPointer is the default for parameters without a type.
    }
    out = out.empty() ? part : part + "::" + out;
  }
  return out;
}

std::string Analysis::NameOf(Node node, const Bindings& bindings) const {
  const Node file = schema_.FileOf(node);
  const std::string relative = Relative(node, bindings);
  const auto first = relative.substr(0, relative.find_first_of(":<"));
  // With $Cxx.name, a schema can give a type a name that begins with a small letter. Then a
  // parameter of a method could have the same name and hide the type. So generated code writes such
  // a type with its namespace.
  const bool hidden = IsMember(first) || hidden_.contains(first) || first != Pascal(first);
  if (file.getId() == requested_.getId() && !hidden) return relative;
  std::string out;
  for (const auto& part : NamespacesOf(file)) out += "::" + part;
  return out + "::" + relative;
}

void Analysis::Include(Node node) {
  const uint64_t file = schema_.FileOf(node).getId();
  if (file == requested_.getId() || !included_.insert(file).second) return;
  // A file that only an imported file imports has no name but the compiler's.
  std::string name = schema_.Get(file).getDisplayName().cStr();
  for (auto import : requested_.getImports()) {
    if (import.getId() == file) name = import.getName().cStr();
  }
  name = name.substr(0, name.rfind(".capnp")) + ".troupe.h";
  out_.includes.push_back(name.starts_with("/") ? "<" + name.substr(1) + ">" : '"' + name + '"');
}

Declarations& Analysis::DeclarationsOf(Node node) {
  const auto type = Relative(node);
  for (auto& have : out_.declarations) {
    if (have.type == type) return have;
  }
  out_.declarations.push_back({type, CppName(node), {}});
  return out_.declarations.back();
}

void Analysis::Declare(Node node, const std::string& line) {
  DeclarationsOf(node).lines.push_back(line);
}

// ---- The state of an actor

std::optional<Node> Analysis::FindStruct(Node from, const std::string& name) const {
  auto within = [this](Node scope, const std::string& part) -> std::optional<Node> {
    for (auto nested : scope.getNestedNodes()) {
      if (nested.getName() == part.c_str() && schema_.Has(nested.getId())) {
        return schema_.Get(nested.getId());
      }
    }
    return std::nullopt;
  };
  // Finds the first part of a name such as `Outer.State` in the innermost scope that declares it,
  // as the compiler does. Then finds each further part within the part before it.
  size_t dot = name.find('.');
  auto found = within(from, name.substr(0, dot));
  while (!found && !from.isFile()) {
    from = schema_.Get(from.getScopeId());
    found = within(from, name.substr(0, dot));
  }
  while (found && dot != std::string::npos) {
    const size_t next = name.find('.', dot + 1);
    found = within(*found, name.substr(dot + 1, next - dot - 1));
    dot = next;
  }
  return found;
}

std::optional<Node> Analysis::StateOf(Node node) {
  const auto options = Find(node.getAnnotations(), annotation::kActor)
                           .value.getStruct()
                           .getAs<schema::ActorOptions>();
  const std::string wanted = options.getState().cStr();
  if (wanted.empty()) return std::nullopt;
  const auto found = FindStruct(node, wanted);
  if (!found || !found->isStruct()) {
    schema_.Complain(node, "",
                     "the state of " + schema_.ShortName(node) + ", " + wanted +
                         (found ? ", is not a struct" : ", is not a struct of this file"));
    return std::nullopt;
  }
  if (found->getIsGeneric()) {
    schema_.Complain(node, "", "the state " + wanted + " has type parameters; a state cannot");
    return std::nullopt;
  }
  if (Has(*found, annotation::kBoxed)) {
    schema_.Complain(node, "", "the state " + wanted + " is $Troupe.boxed; a state cannot be");
    return std::nullopt;
  }
  Seen seen;
  for (auto field : found->getStruct().getFields()) {
    std::string why;
    const bool sendable = field.isSlot() ? Sendable({field.getSlot().getType(), nullptr}, seen, why)
                                         : SendableStruct(schema_.Get(field.getGroup().getTypeId()),
                                                          nullptr, seen, why);
    if (sendable) continue;
    const std::string name = field.getName().cStr();
    schema_.Complain(*found, name, "`" + name + "` of the state " + wanted + " " + why);
  }
  return found;
}

// ---- The functions of the class Analysis that translate types of the schema to C++.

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
  std::set<uint64_t> seen;
  Field out;
  if (Find(field.getAnnotations(), annotation::kReader).times == 0 &&
      WhyNotPlain(used, seen).empty()) {
    out = PlainForm(used);
  } else {
    const bool any = type.isAnyPointer() && (!type.getAnyPointer().isUnconstrained() ||
                                             type.getAnyPointer().getUnconstrained().isAnyKind());
    out.kind = any ? Kind::kAny : Kind::kReader;
    out.type = TypeName(used) + "::Reader";
  }
  out.name = SnakeCase(name);
  out.accessor = Pascal(name);
  SetDefault(holder, field.getSlot(), out);
  return out;
}

void Analysis::SetDefault(const std::string& holder, capnp::schema::Field::Slot::Reader slot,
                          Field& out) const {
  const auto value = slot.getDefaultValue();
  if ((out.kind == Kind::kValue || out.kind == Kind::kList) && slot.getHadExplicitDefault()) {
    // An empty reader returns the default value of the field.
    out.initial = "::troupe::plain::ReadDefault<" + out.codec + ">(" + holder + "::Reader().get" +
                  out.accessor + "())";
    out.default_value = NamesAClass(out) ? "" : out.initial;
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

// ---- Plain values

Field Analysis::PlainForm(const UsedType& used) {
  const auto [type, within] = Resolve(used);
  Field out;
  const auto set = [&](Kind kind, const std::string& name, const std::string& codec) {
    out.kind = kind;
    out.type = name;
    out.codec = "::troupe::plain::" + codec;
  };
  const std::string name = TypeName({type, within});
  if (type.isStruct()) {
    return PlainStruct(schema_.Get(type.getStruct().getTypeId()),
                       Bind(type.getStruct().getBrand(), within));
  } else if (type.isList()) {
    const Field item = PlainForm({type.getList().getElementType(), within});
    set(Kind::kList, "::std::vector<" + item.type + ">", "List<" + item.codec + ">");
    out.form = FormOfList(Resolve({type.getList().getElementType(), within}).type, item);
  } else if (type.isText() || type.isData()) {
    set(Kind::kBytes, "::std::string", "Bytes");
    out.form = FormNamed(type.isText() ? "Text" : "Data");
  } else if (type.isVoid()) {
    set(Kind::kVoid, "::std::monostate", "Void");
  } else if (type.isInterface() && IsActor(schema_.Get(type.getInterface().getTypeId()))) {
    Include(schema_.Get(type.getInterface().getTypeId()));
    set(Kind::kRef, name + "::Ref", "TypedRef<" + name + "::Ref>");
    out.form = FormNamed("Ref");
  } else if (type.isInterface() || IsCapability(type)) {
    set(Kind::kAnyRef, "::troupe::AnyRef", "UntypedRef<" + name + ">");
    out.form = FormNamed("Ref");
  } else {
    set(Kind::kScalar, name, "Scalar<" + name + ">");
    out.initial = type.isBool() ? "false" : type.isEnum() ? "{}" : "0";
  }
  return out;
}

Field Analysis::PlainStruct(Node node, const Bindings& bindings) {
  Field out;
  out.kind = Kind::kValue;
  const auto set = [&](const std::string& name, const std::string& codec, const std::string& form) {
    out.type = name;
    out.codec = "::troupe::plain::" + codec;
    out.form = FormNamed(form);
  };
  const std::string data_words = std::to_string(node.getStruct().getDataWordCount());
  const unsigned pointers = node.getStruct().getPointerCount();
  std::vector<Field> parts;
  for (const auto& argument : ArgumentsOf(node, bindings)) parts.push_back(PlainForm(argument));
  if (node.getId() == kMap) {
    set("::troupe::Map<" + parts[0].type + ", " + parts[1].type + ">",
        "Map<" + parts[0].codec + ", " + parts[1].codec + ">",
        "Map<" + parts[0].form + ", " + parts[1].form + ">");
  } else if (node.getId() == kSet) {
    set("::troupe::Set<" + parts[0].type + ">", "Set<" + parts[0].codec + ">",
        "Set<" + parts[0].form + ">");
  } else if (node.getId() == kOptional) {
    set("::std::optional<" + parts[0].type + ">", "Optional<" + parts[0].codec + ">",
        "Optional<" + parts[0].form + ">");
    out.default_value = NamesAClass(out) ? "::troupe::plain::None<Later_>()" : "::std::nullopt";
  } else if (node.getId() == kTime) {
    set("::absl::Time", "Time", "Time");
  } else if (node.getId() == kDuration) {
    set("::absl::Duration", "Duration", "Time");
  } else if (node.getId() == kActorRef) {
    set("::troupe::ActorId", "ActorRef", "ActorRef");
  } else if (const auto boxed = InBox(node)) {
    const std::string name = TypeName({*boxed, nullptr});
    set(name, "Boxed<" + name + ">", "Boxed");
  } else if (const auto found = Find(node.getAnnotations(), annotation::kCppClass); found.times) {
    const auto given = found.value.getStruct().getAs<schema::CppClass>();
    const std::string name = given.getName().cStr();
    const std::string qualified = name.starts_with("::") ? name : "::" + name;
    out_.includes.push_back('"' + std::string(given.getHeader().cStr()) + '"');
    set(qualified, "Struct<" + qualified + ">",
        pointers > 0 ? "Opaque"
                     : "Class<" + NameOf(node, bindings) + "::Builder, " + data_words + ">");
  } else {
    set(NeedValue(node), "Struct<" + NeedValue(node) + ">",
        "Struct<" + data_words + ", " + std::to_string(pointers) + ">");
  }
  return out;
}

Field Analysis::WholeStruct(Node node, const Bindings& bindings) {
  std::set<uint64_t> seen;
  Field out;
  if (WhyNotPlain(node, bindings, seen).empty()) {
    out = PlainStruct(node, bindings);
  } else {
    out.kind = Kind::kReader;
    out.type = NameOf(node, bindings) + "::Reader";
  }
  out.name = SnakeCase(CppName(node));
  return out;
}

std::string Analysis::WhyNotPlain(const UsedType& used, std::set<uint64_t>& seen) const {
  const auto [type, within] = Resolve(used);
  if (type.isList()) return WhyNotPlain({type.getList().getElementType(), within}, seen);
  if (type.isStruct()) {
    return WhyNotPlain(schema_.Get(type.getStruct().getTypeId()),
                       Bind(type.getStruct().getBrand(), within), seen);
  }
  if (type.isAnyPointer() && !IsCapability(type)) return "is an AnyPointer";
  Seen names;
  std::string why;
  Sendable({type, within}, names, why);
  return why;
}

std::string Analysis::WhyNotPlain(Node node, const Bindings& bindings,
                                  std::set<uint64_t>& seen) const {
  if (Has(node, annotation::kReader)) return "has $Troupe.reader";
  if (IsContainer(node)) {
    if (auto wrong = CheckContainers(node, bindings); !wrong.empty()) return wrong;
    for (const auto& argument : ArgumentsOf(node, bindings)) {
      if (auto why = WhyNotPlain(argument, seen); !why.empty()) return why;
    }
    return "";
  }
  if (Has(node, annotation::kBoxed) && !InBox(node)) return "is no valid box";
  if (HasOwnForm(node) || !seen.insert(node.getId()).second) return "";
  if (node.getIsGeneric()) return "has type parameters";
  // capnpc-troupe does not run on the schemas that come with troupe and with Cap'n Proto.
  const Node file = schema_.FileOf(node);
  const std::string path = file.getDisplayName().cStr();
  if (file.getId() != requested_.getId() &&
      (path.starts_with("troupe/") || path.starts_with("capnp/")))
    return "is a struct of " + path;
  if (HoldsItself(node)) return "holds itself other than in a list or a map";
  for (auto field : node.getStruct().getFields()) {
    const std::string why =
        field.isGroup() ? WhyNotPlain(schema_.Get(field.getGroup().getTypeId()), nullptr, seen)
                        : WhyNotPlain({field.getSlot().getType(), nullptr}, seen);
    if (!why.empty()) return "holds `" + std::string(field.getName().cStr()) + "`, which " + why;
  }
  return "";
}

std::string Analysis::WhyNoValue(Node node) const {
  if (HasOwnForm(node)) return "has $Troupe.boxed or $Troupe.cppClass";
  std::set<uint64_t> seen;
  return WhyNotPlain(node, nullptr, seen);
}

std::vector<Node> Analysis::StructsIn(const UsedType& used, Held held) const {
  const auto [type, within] = Resolve(used);
  if (type.isList() && held == Held::kAlsoIndirectly)
    return StructsIn({type.getList().getElementType(), within}, held);
  if (!type.isStruct()) return {};
  const Node node = schema_.Get(type.getStruct().getTypeId());
  if (!HasOwnForm(node)) return {node};
  const auto arguments = ArgumentsOf(node, Bind(type.getStruct().getBrand(), within));
  if (arguments.empty() || (held == Held::kDirectly && node.getId() != kOptional)) return {};
  return StructsIn(arguments.back(), held);  // No key is a generated struct.
}

std::vector<Node> Analysis::StructsIn(capnp::schema::Field::Reader field, Held held) const {
  if (field.isGroup()) return {schema_.Get(field.getGroup().getTypeId())};
  return StructsIn({field.getSlot().getType(), nullptr}, held);
}

void Analysis::AddAfterItsParts(Node node, Held held, std::set<uint64_t>& seen,
                                std::vector<Node>& out) const {
  if (!seen.insert(node.getId()).second) return;
  for (auto field : node.getStruct().getFields()) {
    for (auto part : StructsIn(field, held)) AddAfterItsParts(part, held, seen, out);
  }
  out.push_back(node);
}

bool Analysis::HoldsItself(Node node) const {
  std::set<uint64_t> seen;
  std::vector<Node> parts;
  for (auto field : node.getStruct().getFields()) {
    for (auto part : StructsIn(field, Held::kDirectly))
      AddAfterItsParts(part, Held::kDirectly, seen, parts);
  }
  return seen.contains(node.getId());
}

// Each struct comes after all that it holds. Where recursion makes this impossible, it still comes
// after those that it holds directly.
void Analysis::AddValues() {
  std::vector<Node> wanted, order;
  std::set<uint64_t> seen, placed;
  for (auto node : InFile(&Node::isStruct)) {
    if (CanBeValue(node)) AddAfterItsParts(node, Held::kAlsoIndirectly, seen, wanted);
  }
  for (auto node : wanted) AddAfterItsParts(node, Held::kDirectly, placed, order);
  for (auto node : order) {
    if (schema_.FileOf(node).getId() == requested_.getId()) {
      AddValue(node);
    } else {
      values_.insert(node.getId());
    }
  }
}

void Analysis::AddValue(Node node) {
  values_.insert(node.getId());
  const auto type = NameOf(node);
  const auto local = ValueName(node);
  ValueStruct value{type, Relative(node) + "::" + local, local, schema_.DocOf(node.getId()), {},
                    true};
  if (value.doc.empty()) value.doc = schema_.ShortName(node) + " as a C++ value.";
  value.alternatives.resize(node.getStruct().getDiscriminantCount());
  value.has_form = true;
  value.which_offset = node.getStruct().getDiscriminantOffset();
  for (auto field : node.getStruct().getFields()) {
    Field member = MemberOf(type, field);
    if (field.isSlot()) {
      member.offset = field.getSlot().getOffset();
      if (member.kind == Kind::kScalar)
        member.default_bits = DefaultBits(field.getSlot().getDefaultValue());
    }
    for (auto part : StructsIn(field, Held::kAlsoIndirectly))
      member.incomplete |= !values_.contains(part.getId());
    if (field.getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT) {
      const auto name = NameOrRenamed(field.getName().cStr(), field.getAnnotations());
      auto& alternative = value.alternatives[field.getDiscriminantValue()];
      alternative.field = member;
      alternative.label = schema_.PathOf(node) + "." + field.getName().cStr();
      alternative.enumerator = type + "::" + UpperCase(name);
    } else if (member.kind != Kind::kVoid) {
      value.fields.push_back(member);
    }
  }
  NameAlternatives(value);
  Declare(node, "struct " + local + ";");
  out_.values.push_back(std::move(value));
}

// Names the functions of a union's members. A name that the struct has already gets underscores.
void Analysis::NameAlternatives(ValueStruct& value) const {
  if (value.alternatives.empty()) return;
  std::set<std::string> taken = {value.local, "Read", "Write", "which"};
  const auto take = [&](std::string name) {
    while (IsMacro(name) || !taken.insert(name).second) name += '_';
    return name;
  };
  for (auto& field : value.fields) field.name = take(field.name);
  for (auto& one : value.alternatives) one.field.name = take(one.field.name);
  for (auto& one : value.alternatives) {
    const auto word = one.field.name.substr(0, one.field.name.find_last_not_of('_') + 1);
    one.make = take(one.field.accessor);
    one.is = take("is_" + word);
    one.set = take("set_" + word);
  }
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
  Include(node);
  return NameOf(node) + "::" + ValueName(node);
}

// Like FieldOf(), but also for a group and for Void.
Field Analysis::MemberOf(const std::string& holder, capnp::schema::Field::Reader field) {
  if (field.isSlot()) {
    if (auto member = FieldOf(holder, field, nullptr)) return *member;
  }
  const std::string name = NameOrRenamed(field.getName().cStr(), field.getAnnotations());
  Field out = field.isSlot() ? PlainForm({field.getSlot().getType(), nullptr})
                             : PlainStruct(schema_.Get(field.getGroup().getTypeId()), nullptr);
  out.name = SnakeCase(name);
  out.accessor = Pascal(name);
  return out;
}

// ---- The functions of the class Analysis that describe actors and their methods.

void Analysis::AddInterface(Node node) {
  if (!actors_done_.insert(node.getId()).second) return;
  if (node.getIsGeneric()) {
    schema_.Complain(node, "",
                     "interface " + schema_.ShortName(node) +
                         " has type parameters; an actor cannot: write one interface per type");
    return;
  }
  Interface out;
  out.type = NameOf(node);
  out.path = Relative(node);
  out.name = schema_.ShortName(node);
  out.doc = schema_.DocOf(node.getId());
  if (const auto state = StateOf(node)) {
    out.state = NameOf(*state);
    std::set<uint64_t> checked;
    out.why_no_state_value = WhyNotPlain(*state, nullptr, checked);
    if (out.why_no_state_value.empty()) {
      const Field value = PlainStruct(*state, nullptr);
      out.state_value = value.type;
      if (!HasOwnForm(*state)) out.state_form = value.form;
    }
    AddIndexes(node, *state, out);
  }
  std::set<uint64_t> seen;
  AddMethods(node, nullptr, node, out, seen);
  LinkWorkflows(node, out);
  CheckNames(node, out);
  Declare(node, "class Actor;");
  Declare(node, "class Ref;");
  Declare(node, "class Tell;");
  if (out.streams()) Declare(node, "class Writer;");
  out_.interfaces.push_back(std::move(out));
}

void Analysis::AddMethods(Node of, const Bindings& within, Node actor, Interface& out,
                          std::set<uint64_t>& seen) {
  if (!seen.insert(of.getId()).second) return;
  for (auto parent : of.getInterface().getSuperclasses()) {
    const Node node = schema_.Get(parent.getId());
    if (ExtendsAnActor(node)) Include(node);
    if (IsActor(node)) {
      // The C++ classes of the parent interface must be written first, because the class Ref of
      // this actor converts to the class Ref of the parent.
      if (schema_.FileOf(node).getId() == requested_.getId()) AddInterface(node);
      if (!seen.contains(node.getId())) out.parents.push_back(NameOf(node));
    }
    AddMethods(node, Bind(parent.getBrand(), within), actor, out, seen);
  }
  auto methods = of.getInterface().getMethods();
  for (unsigned i = 0; i < methods.size(); ++i) {
    if (auto method = MethodOf(of, within, actor, methods[i], i)) {
      out.methods.push_back(*std::move(method));
    }
  }
}

std::optional<Method> Analysis::MethodOf(Node of, const Bindings& within, Node actor,
                                         SchemaMethod method, size_t index) {
  Method out;
  out.schema_name = method.getName().cStr();
  out.name = MethodName(method);
  out.doc = schema_.MemberDocOf(of.getId(), index);
  out.interface_id = of.getId();
  out.ordinal = static_cast<uint16_t>(index);
  if (Find(method.getAnnotations(), annotation::kReadOnly).times > 0) {
    out.read_only = true;
    out.remarks.push_back("Read-only.");
  }
  if (auto found = Find(method.getAnnotations(), annotation::kDeadline); found.times > 0) {
    out.deadline_ms = found.value.getStruct().getAs<schema::Timeout>().getMilliseconds();
    out.remarks.push_back("Deadline: " + std::to_string(out.deadline_ms) + " ms.");
  }
  if (method.getResultStructType() == kStreamResult) {
    out.stream = true;
    out.remarks.push_back("A stream: Writer sends several calls at a time.");
    if (out.read_only) {
      schema_.Complain(of, out.schema_name,
                       "`" + out.schema_name +
                           "` is a stream and $Troupe.readOnly; it has no results to read. Remove "
                           "one");
      return std::nullopt;
    }
  }
  if (!AddParams(of, within, method, out)) return std::nullopt;
  // The answer to the start of a workflow needs no generated type: see workflows/started.h.
  const bool has_results = !out.stream && method.getResultStructType() != kWorkflowStartStruct;
  if (has_results && !AddResults(of, within, actor, method, out)) return std::nullopt;
  AddErrors(of, method, out);
  AddRole(of, actor, method, out);
  return out;
}

void Analysis::AddErrors(Node of, SchemaMethod method, Method& out) {
  const auto found = Find(method.getAnnotations(), annotation::kThrows);
  if (found.times == 0) return;
  for (auto name : found.value.getList().getAs<capnp::List<capnp::Text>>()) {
    const auto node = FindStruct(of, name.cStr());
    const bool here =
        node && node->isStruct() && schema_.FileOf(*node).getId() == requested_.getId();
    if (!here || !CanBeValue(*node)) {
      schema_.Complain(of, out.schema_name,
                       "`" + out.schema_name + "` throws " + name.cStr() +
                           (here ? ", which is no plain value, because it " + WhyNoValue(*node)
                                 : ", which is not a struct of the actor's file"));
      continue;
    }
    const std::string local = FreeName(*node, "Error");
    out.errors.push_back({NameOf(*node), Relative(*node) + "::" + local, local, NeedValue(*node)});
    out.remarks.push_back("Throws " + out.errors.back().path + ".");
    if (!errors_.insert(node->getId()).second) continue;
    Declare(*node, "class " + local + ";");
    out_.errors.push_back(out.errors.back());
  }
}

// Returns the fields of `holder`, the struct that Cap'n Proto makes for a method's parameters or
// results. `name` is the C++ name of this struct. If a field cannot be sent, reports an error about
// the method `member` of the interface `of`, and returns nullopt. `what` is the error's word for
// the field, such as "parameter".
std::optional<std::vector<Field>> Analysis::FieldsOf(Node of, const std::string& member,
                                                     const char* what, Node holder,
                                                     const std::string& name,
                                                     const Bindings& within) {
  std::vector<Field> out;
  for (auto field : holder.getStruct().getFields()) {
    Seen seen;
    std::string why;
    if (!Sendable({field.getSlot().getType(), within}, seen, why)) {
      schema_.Complain(
          of, member,
          "`" + member + "`: " + what + " `" + std::string(field.getName().cStr()) + "` " + why);
      return std::nullopt;
    }
    if (auto made = FieldOf(name, field, within)) out.push_back(*made);
  }
  return out;
}

bool Analysis::AddParams(Node of, const Bindings& within, SchemaMethod method, Method& out) {
  const std::string& name = out.schema_name;
  const Node params = schema_.Get(method.getParamStructType());
  out.params_whole = params.getScopeId() != 0;
  if (out.params_whole) {
    const auto bindings = Bind(method.getParamBrand(), within);
    out.params_struct = NameOf(params, bindings);
    Seen seen;
    std::string why;
    if (!SendableStruct(params, bindings, seen, why)) {
      schema_.Complain(of, name, "`" + name + "` takes a struct that " + why);
      return false;
    }
    out.params.push_back(WholeStruct(params, bindings));
  } else {
    // "<>" leaves the method's own type parameters open, so that they accept any pointer type.
    out.params_struct = NameOf(of, within) + "::" + Pascal(MethodOrRenamed(method)) + "Params" +
                        (params.getParameters().size() > 0 ? "<>" : "");
    auto fields = FieldsOf(of, name, "parameter", params, out.params_struct, within);
    if (!fields) return false;
    out.params = *std::move(fields);
  }
  out.in_place = std::any_of(out.params.begin(), out.params.end(), [](const Field& field) {
    return field.kind == Kind::kReader || field.kind == Kind::kAny;
  });
  return true;
}

bool Analysis::AddResults(Node of, const Bindings& within, Node actor, SchemaMethod method,
                          Method& out) {
  const Node results = schema_.Get(method.getResultStructType());
  const std::string& name = out.schema_name;
  if (results.getScopeId() != 0) {
    const auto bindings = Bind(method.getResultBrand(), within);
    Seen seen;
    std::string why;
    if (!SendableStruct(results, bindings, seen, why)) {
      schema_.Complain(of, name, "`" + name + "` returns a struct that " + why);
      return false;
    }
    out.results_struct = NameOf(results, bindings);
    out.result_fields = {WholeStruct(results, bindings)};
    out.results = out.result_fields[0].kind == Kind::kValue ? Results::kOne : Results::kBuilder;
    if (out.results == Results::kOne) out.result_type = out.result_fields[0].type;
    return true;
  }
  out.results_struct = NameOf(of, within) + "::" + Pascal(MethodOrRenamed(method)) + "Results" +
                       (results.getParameters().size() > 0 ? "<>" : "");
  auto fields = FieldsOf(of, name, "result", results, out.results_struct, within);
  if (!fields) return false;
  out.result_fields = *std::move(fields);
  const bool plain = std::all_of(
      out.result_fields.begin(), out.result_fields.end(),
      [](const Field& field) { return field.kind != Kind::kReader && field.kind != Kind::kAny; });
  if (!plain) {
    out.results = Results::kBuilder;
  } else if (out.result_fields.size() == 1) {
    out.results = Results::kOne;
    out.result_type = out.result_fields[0].type;
  } else if (out.result_fields.size() > 1) {
    // If the method comes from a parent interface that is an actor, the reply struct is already
    // declared there.
    const Node owner = IsActor(of) ? of : actor;
    const auto local = FreeName(owner, out.name + "Reply");
    out.results = Results::kReply;
    out.result_type = NameOf(owner) + "::" + local;
    if (owner.getId() != actor.getId()) return true;
    Declare(owner, "struct " + local + ";");
    out_.replies.push_back({out.results_struct, Relative(owner) + "::" + local, local,
                            "The results of `" + out.schema_name + "`.", out.result_fields, false});
  }
  return true;
}

// ---- Those functions of the class Analysis that check the annotations and names in a schema, and
// report errors.

bool Analysis::OfAnActor(Node interface) const {
  if (IsActor(interface)) return true;
  for (const auto& [id, node] : schema_.nodes()) {
    if (!node.isInterface()) continue;
    for (auto parent : node.getInterface().getSuperclasses()) {
      if (parent.getId() == interface.getId() && OfAnActor(node)) return true;
    }
  }
  return false;
}

void Analysis::CheckAnnotations() {
  for (auto node : InFile(&Node::isInterface)) CheckNode(node);
  for (auto node : InFile(&Node::isStruct)) CheckNode(node);
}

void Analysis::Once(Node node, std::string_view member, Annotations annotations) {
  const std::string name = member.empty() ? schema_.ShortName(node) : std::string(member);
  for (const auto& ours : kOurs) {
    const int times = Find(annotations, ours.id).times;
    if (times < 2) continue;
    schema_.Complain(node, member,
                     "$Troupe." + std::string(ours.name) + " is given " + std::to_string(times) +
                         " times for `" + name + "`");
  }
}

void Analysis::CheckDuration(Node node, std::string_view member, Annotations annotations,
                             uint64_t id, const char* name) {
  const auto found = Find(annotations, id);
  if (found.times == 0) return;
  const uint32_t ms = found.value.getStruct().getAs<schema::Timeout>().getMilliseconds();
  const std::string whose = "$Troupe." + std::string(name) + " of `" +
                            (member.empty() ? schema_.ShortName(node) : std::string(member)) +
                            "` is ";
  if (ms == 0) {
    schema_.Complain(node, member, whose + "zero; write $Troupe." + name + "(milliseconds = 5000)");
  }
  if (id == annotation::kDeadline && ms > kDeadlineMaxMs) {
    schema_.Complain(node, member,
                     whose + std::to_string(ms) + " ms; at most " + std::to_string(kDeadlineMaxMs) +
                         " ms, 5 minutes, are possible");
  }
}

void Analysis::CheckStruct(Node node) {
  const std::string name = schema_.ShortName(node);
  if (Has(node, annotation::kBoxed) && !InBox(node)) {
    schema_.Complain(node, "",
                     name +
                         " is $Troupe.boxed, so it must have only the field `value`, a number, "
                         "Bool or enum without a default");
  }
  if (const auto found = Find(node.getAnnotations(), annotation::kCppClass); found.times > 0) {
    const auto given = found.value.getStruct().getAs<schema::CppClass>();
    if (given.getName().size() == 0 || given.getHeader().size() == 0)
      schema_.Complain(node, "", "$Troupe.cppClass of " + name + " needs a name and a header");
  }
  const auto is_its_state = [&](Node actor) {
    const auto found = Find(actor.getAnnotations(), annotation::kActor);
    if (found.times == 0) return false;
    const auto state =
        FindStruct(actor, found.value.getStruct().getAs<schema::ActorOptions>().getState().cStr());
    return state && state->getId() == node.getId();
  };
  if (Has(node, kIndexAnnotation) && std::ranges::none_of(InFile(&Node::isInterface), is_its_state))
    schema_.Complain(node, "", name + " has $Troupe.index, but is not the state of an actor");
  CheckFields(node, "", node);
}

void Analysis::CheckFields(Node node, const std::string& member, Node holder) {
  for (auto field : holder.getStruct().getFields()) {
    if (field.isGroup()) {
      CheckFields(node, member, schema_.Get(field.getGroup().getTypeId()));
      continue;
    }
    const auto type = field.getSlot().getType();
    const std::string name = field.getName().cStr();
    std::string wrong = CheckContainers({type, nullptr});
    const bool has_reader = type.isText() || type.isData() || type.isList() || type.isStruct() ||
                            (type.isAnyPointer() && !IsCapability(type));
    if (!has_reader && Find(field.getAnnotations(), annotation::kReader).times > 0)
      wrong = "has $Troupe.reader, which is only for texts, data, lists and structs";
    if (wrong.empty()) continue;
    schema_.Complain(node, member.empty() ? name : member, "`" + name + "` " + wrong);
  }
}

std::string Analysis::CheckContainers(const UsedType& used) const {
  const auto [type, within] = Resolve(used);
  if (type.isList()) return CheckContainers({type.getList().getElementType(), within});
  if (!type.isStruct()) return "";
  return CheckContainers(schema_.Get(type.getStruct().getTypeId()),
                         Bind(type.getStruct().getBrand(), within));
}

std::string Analysis::CheckContainers(Node node, const Bindings& bindings) const {
  if (!IsContainer(node)) return "";
  const auto arguments = ArgumentsOf(node, bindings);
  const std::string name = "Troupe." + schema_.ShortName(node);
  if (arguments.empty()) {
    return "uses " + name + " without types: write, for example, " + name +
           (node.getId() == kMap ? "(Text, Text)" : "(Text)");
  }
  const auto first = Resolve(arguments[0]).type;
  if (node.getId() != kOptional && !IsKey(arguments[0])) {
    return "uses a " + name +
           " whose keys have no order: a key is a Text, Data, Time, Duration or actor, or a boxed "
           "integer, Bool or enum";
  }
  if (node.getId() == kOptional && first.isStruct() && first.getStruct().getTypeId() == kOptional)
    return "uses an Optional of an Optional, which JSON cannot show: use a union";
  return CheckContainers(arguments.back());
}

bool Analysis::IsKey(const UsedType& used) const {
  const auto type = Resolve(used).type;
  if (type.isInterface()) return IsActor(schema_.Get(type.getInterface().getTypeId()));
  // A type parameter is checked where it gets its type.
  if (type.isAnyPointer()) return !type.getAnyPointer().isUnconstrained();
  if (!type.isStruct()) return type.isText() || type.isData();
  const Node node = schema_.Get(type.getStruct().getTypeId());
  if (const auto boxed = InBox(node)) return !boxed->isFloat32() && !boxed->isFloat64();
  return node.getId() == kTime || node.getId() == kDuration;
}

void Analysis::CheckNode(Node node) {
  const auto annotations = node.getAnnotations();
  const std::string name = schema_.ShortName(node);
  Once(node, "", annotations);
  if (node.isStruct()) return CheckStruct(node);
  for (auto method : node.getInterface().getMethods()) {
    const std::string member = method.getName().cStr();
    const auto of_method = method.getAnnotations();
    Once(node, member, of_method);
    for (const auto& [id, brand] :
         {std::pair(method.getParamStructType(), method.getParamBrand()),
          std::pair(method.getResultStructType(), method.getResultBrand())}) {
      if (!schema_.Has(id)) continue;
      const Node holder = schema_.Get(id);
      if (holder.getScopeId() == 0) CheckFields(node, member, holder);
      const auto wrong = CheckContainers(holder, Bind(brand, nullptr));
      if (!wrong.empty()) schema_.Complain(node, member, "a struct of `" + member + "` " + wrong);
    }
    CheckDuration(node, member, of_method, annotation::kDeadline, "deadline");
    for (const auto& ours : kOurs) {
      if (Find(of_method, ours.id).times == 0 || OfAnActor(node)) continue;
      schema_.Complain(node, member,
                       "$Troupe." + std::string(ours.name) + " of `" + member + "`: interface " +
                           name + " is no actor, nor does one extend it. Add $Troupe.actor");
    }
  }
}

// Checks that no two methods, and no two parameters or results of a method, get the same C++ name.
void Analysis::CheckNames(Node node, const Interface& interface) {
  std::map<std::string, std::string> taken;
  auto take = [&](const std::string& name, const Method& method) {
    auto [it, fresh] = taken.emplace(name, method.schema_name);
    if (fresh) return;
    const bool here = method.interface_id == node.getId();
    schema_.Complain(node, here ? method.schema_name : "",
                     "method `" + method.schema_name + "` would be generated as " + name +
                         "(), which method `" + it->second +
                         "` is too: rename it, or give it another C++ name with $Cxx.name");
  };
  for (const auto& method : interface.methods) {
    take(method.name, method);
    if (method.in_place) take(method.name + "With", method);
    std::map<std::string, bool> names;
    for (const auto* fields : {&method.params, &method.result_fields}) {
      names.clear();
      for (const auto& field : *fields) {
        if (names.emplace(field.name, true).second) continue;
        schema_.Complain(node, method.schema_name,
                         "two parameters or results of `" + method.schema_name +
                             "` would both be `" + field.name + "`: rename one");
      }
    }
  }
}

}  // namespace troupe::capnpc
