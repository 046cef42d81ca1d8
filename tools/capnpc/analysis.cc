#include "analysis.h"

#include <algorithm>
#include <map>
#include <utility>

#include "annotations.h"
#include "literals.h"
#include "names.h"
#include "taken_names.h"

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

struct TakenName {
  uint64_t id;
  const char* name;
};

constexpr TakenName kOurs[] = {
    {annotation::kActor, "actor"},           {annotation::kReadOnly, "readOnly"},
    {annotation::kDeadline, "deadline"},     {annotation::kIdleTimeout, "idleTimeout"},
    {annotation::kValue, "value"},           {annotation::kDurable, "durable"},
    {annotation::kMemoryOnly, "memoryOnly"}, {annotation::kStartsEmpty, "startsEmpty"},
    {annotation::kThrows, "throws"},         {annotation::kWorkflow, "workflow"}};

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
  for (auto node : InFile(&Node::isStruct)) {
    if (Find(node.getAnnotations(), annotation::kValue).times > 0) NeedValue(node);
  }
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
  for (auto import : requested_.getImports()) {
    if (import.getId() != file) continue;
    std::string name = import.getName().cStr();
    name.resize(name.size() - std::string_view(".capnp").size());
    const bool absolute = name.starts_with("/");
    out_.includes.push_back(absolute ? "<" + name.substr(1) + ".troupe.h>"
                                     : "\"" + name + ".troupe.h\"");
  }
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
    if (CanBeValue(*state)) out.state_value = NeedValue(*state);
  }
  std::set<uint64_t> seen;
  AddMethods(node, nullptr, node, out, seen);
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
  if (!out.stream && !AddResults(of, within, actor, method, out)) return std::nullopt;
  AddErrors(of, method, out);
  out.workflow = Find(method.getAnnotations(), annotation::kWorkflow).times > 0;
  if (out.workflow) CheckWorkflow(of, actor, method, out);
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
                           (here ? kWhatIsNoValue : ", which is not a struct of the actor's file"));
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
    const bool plain = IsValue(params);
    if (plain) NeedValue(params);
    Field field;
    field.name = SnakeCase(CppName(params));
    field.kind = plain ? Kind::kValue : Kind::kReader;
    field.type = out.params_struct + "::" + (plain ? ValueName(params) : "Reader");
    out.params.push_back(field);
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
    out.results = IsValue(results) ? Results::kWhole : Results::kBuilder;
    if (out.results == Results::kWhole) out.result_type = NeedValue(results);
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

void Analysis::CheckNode(Node node) {
  const auto annotations = node.getAnnotations();
  const std::string name = schema_.ShortName(node);
  Once(node, "", annotations);
  if (node.isStruct()) {
    if (Find(annotations, annotation::kValue).times > 0 && !IsValue(node)) {
      schema_.Complain(node, "", "$Troupe.value of " + name + kWhatIsNoValue);
    }
    return;
  }
  CheckDuration(node, "", annotations, annotation::kIdleTimeout, "idleTimeout");
  if (Find(annotations, annotation::kIdleTimeout).times > 0 && !IsActor(node)) {
    schema_.Complain(node, "",
                     "$Troupe.idleTimeout of " + name + ", which is no actor: add $Troupe.actor");
  }
  const bool durable = Find(annotations, annotation::kDurable).times > 0;
  if (durable && !IsActor(node)) {
    schema_.Complain(node, "",
                     "$Troupe.durable of " + name + ", which is no actor: add $Troupe.actor");
  } else if (durable && !StateOf(node)) {
    schema_.Complain(node, "",
                     "$Troupe.durable of " + name +
                         ", whose actors keep nothing: name their state with $Troupe.actor(state = "
                         "...), or remove it");
  }
  for (const auto& [id, word] : {std::pair(annotation::kMemoryOnly, "$Troupe.memoryOnly of "),
                                 std::pair(annotation::kStartsEmpty, "$Troupe.startsEmpty of ")}) {
    if (Find(annotations, id).times == 0 || (IsActor(node) && !durable)) continue;
    schema_.Complain(node, "",
                     word + name +
                         (IsActor(node) ? ", which is $Troupe.durable: remove one of the two"
                                        : ", which is no actor: add $Troupe.actor"));
  }
  for (auto method : node.getInterface().getMethods()) {
    const std::string member = method.getName().cStr();
    const auto of_method = method.getAnnotations();
    Once(node, member, of_method);
    CheckDuration(node, member, of_method, annotation::kDeadline, "deadline");
    for (const auto& ours : kOurs) {
      if (Find(of_method, ours.id).times == 0 || OfAnActor(node)) continue;
      schema_.Complain(node, member,
                       "$Troupe." + std::string(ours.name) + " of `" + member + "`: interface " +
                           name + " is no actor, nor does one extend it. Add $Troupe.actor");
    }
  }
}

void Analysis::CheckWorkflow(Node of, Node actor, SchemaMethod schema, const Method& method) {
  const auto complain = [&](const char* what) {
    schema_.Complain(of, method.schema_name, "the workflow `" + method.schema_name + what);
  };
  const auto given = [&](const TakenName& ours) {
    return Find(schema.getAnnotations(), ours.id).times > 0;
  };
  if (method.params.empty() || method.params[0].name != "id" ||
      method.params[0].kind != Kind::kBytes)
    complain("` needs `id :Text` as its first parameter");
  if (method.results != Results::kNone || method.stream)
    complain("` cannot have results, because its caller does not wait: store them in a step");
  if (std::ranges::count_if(kOurs, given) > 1) complain("` can have no other annotation of troupe");
  if (!StateOf(actor)) complain("` needs an actor with a state, whose struct may be empty");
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
