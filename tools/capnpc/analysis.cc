#include "analysis.h"

#include <algorithm>
#include <utility>

#include "annotations.h"
#include "names.h"
#include "taken_names.h"

namespace troupe::capnpc {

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

}  // namespace troupe::capnpc
