#include <algorithm>
#include <set>

#include "names.h"
#include "text.h"
#include "workflow_text.h"

namespace troupe::capnpc {
namespace {

std::string Namespace(const File& file, bool begin) {
  std::string name;
  for (const auto& part : file.namespaces) name += (name.empty() ? "" : "::") + part;
  if (name.empty()) return "";
  return begin ? "namespace " + name + " {\n\n" : "\n}  // namespace " + name + "\n";
}

std::string MethodComment(const Method& method) {
  std::string text = method.doc;
  for (const auto& remark : method.remarks) text += remark + "\n";
  return Comment(text, "  ");
}

// With an initialiser, compilers do not warn if braces leave the member out. But it may need the
// definitions of the structs in the member's type.
std::string MemberText(const Field& field) {
  const std::string empty = field.incomplete ? "" : " = {}";
  return "  " + field.type + " " + field.name +
         (field.initial.empty() ? empty : " = " + field.initial) + ";\n";
}

std::string UnionText(const ValueStruct& value) {
  std::string out = value.fields.empty() ? "" : "\n";
  out += "  // A union: it holds one of these members. The accessor of another one throws.\n";
  out += "  " + value.type + "::Which which() const;\n";
  std::string types;
  for (const auto& one : value.alternatives) {
    const Field& field = one.field;
    const bool is_void = field.kind == Kind::kVoid;
    const std::string parameter = is_void ? "()" : "(" + field.type + " value_)";
    out += "\n  static " + value.local + " " + one.make + parameter + ";\n";
    out += "  bool " + one.is + "() const;\n";
    if (!is_void) {
      out += "  const " + field.type + "& " + field.name + "() const;\n";
      out += "  " + field.type + "& " + field.name + "();\n";
    }
    out += "  " + (is_void ? "void " : field.type + "& ") + one.set + parameter + ";\n";
    types += (types.empty() ? "" : ", ") + field.type;
  }
  Field storage = value.alternatives.front().field;
  if (!storage.initial.empty()) storage.initial = "{::std::in_place, " + storage.initial + "}";
  if (storage.initial == "{::std::in_place, {}}") storage.initial = "";
  storage.incomplete =
      std::ranges::any_of(value.alternatives, [](const auto& one) { return one.field.incomplete; });
  storage.type = "::troupe::plain::Union<" + types + ">";
  storage.name = "one_of_";
  return out + "\n  // Public only so that you can initialise the struct with braces.\n" +
         MemberText(storage);
}

std::string HeaderValueText(const ValueStruct& value) {
  std::string out = Comment(value.doc, "");
  out += "struct " + value.path + " {\n";
  for (const auto& field : value.fields) out += MemberText(field);
  if (!value.alternatives.empty()) out += UnionText(value);
  if (value.converts) {
    out += "\n  static " + value.local + " Read(" + value.type + "::Reader in_);\n";
    out += "  void Write(" + value.type + "::Builder out_) const;\n";
    if (value.has_form)
      out += "  template <typename Out_>\n  void ListFields_(Out_& out_) const;\n";
    out += "  template <::std::derived_from<::std::ostream> Stream_>\n";
    out += "  friend Stream_& operator<<(Stream_& out_, const " + value.local + "& value_) {\n";
    out += "    return ::troupe::plain::Print<" + value.type + ">(out_, value_);\n  }\n";
  }
  out += "  friend bool operator==(const " + value.local + "&, const " + value.local +
         "&) = default;\n};\n\n";
  return out;
}

std::string ErrorText(const ErrorClass& error) {
  return "class " + error.path + "\n    : public ::troupe::DeclaredError<" + error.local + ", " +
         error.type + ", " + error.value +
         "> {\n public:\n  using DeclaredError::DeclaredError;\n};\n\n";
}

std::string ListErrorsText(const Interface& interface) {
  std::string out;
  for (const auto& method : interface.methods) {
    for (const auto& error : method.errors) {
      out += "    errors_.push_back({" + Hex(method.interface_id) + ", " +
             std::to_string(method.ordinal) + ", ::capnp::Schema::from<" + error.type +
             ">(),\n                       &" + error.type + "::" + error.local + "::kClass});\n";
    }
  }
  return out.empty() ? "" : "\n  static void ListErrors(auto& errors_) {\n" + out + "  }\n";
}

std::string RefText(const Interface& interface) {
  const auto& type = interface.type;
  std::string out = "// Calls " + interface.name + " actors, on whichever node they are.\n";
  out +=
      "// You can copy and compare refs, store them in the state of an actor, and send them in "
      "messages.\n";
  out += "// The methods are templates, so that a file compiles only the methods that it calls.\n";
  out += "class " + interface.path + "::Ref : public ::troupe::RefTo<" + type + "> {\n public:\n";
  out += "  using RefTo::RefTo;\n";
  out += "  static constexpr char kName[] = \"" + interface.name + "\";\n";
  for (const auto& method : interface.methods) {
    if (method.name == "Write") out += "  using AnyRef::Write;\n";
  }
  for (const auto& parent : interface.parents) {
    out += "  operator " + parent + "::Ref() const;\n";
  }
  for (const auto& method : interface.methods) {
    out += "\n" + MethodComment(method);
    const std::string begin = "  ::troupe::Task<" + RefResult(method) + "> " + method.name;
    out += ReturningStarted(
        interface, method,
        CallingHead(method, Defaults::kShown, "  ", RefResult(method), method.name, " const;"));
    if (!method.in_place) continue;
    out +=
        "  // Makes the same call. `fill` runs at once and writes the parameters into the "
        "message.\n";
    out += "  template <typename = void>\n" +
           Listed(begin + "With", FillParameters(method), " const;") + "\n";
  }
  return out + "};\n\n";
}

std::string TellText(const Interface& interface) {
  const auto& type = interface.type;
  std::string out = "// Sends calls to " + interface.name +
                    " actors without an answer: see ActorContext::Tell.\n";
  out += "class " + interface.path + "::Tell : public ::troupe::TellTo<" + type +
         "> {\n public:\n  using TellTo::TellTo;\n";
  for (const auto& method : interface.methods) {
    if (method.read_only) continue;
    std::vector<std::string> arguments;
    for (const auto& field : method.params) arguments.push_back(field.name);
    auto add = [&](const std::string& name, const std::vector<std::string>& parameters) {
      out += "  " + TemplateHead(method) + Listed("  void " + name, parameters, " const {") + "\n" +
             Listed("    static_cast<void>(ref_." + name, arguments, ");") + "\n  }\n";
    };
    add(method.name, RefParameters(method, Defaults::kShown));
    if (!method.in_place) continue;
    arguments = {"fill"};
    add(method.name + "With", FillParameters(method));
  }
  return out + "};\n\n";
}

std::string WriterText(const Interface& interface) {
  std::string out =
      "// Sends a stream of calls to one " + interface.name + " actor: see troupe::Stream.\n";
  out += "class " + interface.path + "::Writer : public ::troupe::Stream {\n public:\n";
  out +=
      "  explicit Writer(const Ref& to, ::troupe::StreamOptions options = {}) : "
      "Stream(to, options) {}\n";
  for (const auto& method : interface.methods) {
    if (!method.stream) continue;
    const std::string begin = "  ::troupe::Task<void> " + method.name;
    out += "\n" + MethodComment(method) +
           CallingHead(method, Defaults::kShown, "  ", "void", method.name, ";");
    if (!method.in_place) continue;
    out += "  template <typename = void>\n" + Listed(begin + "With", FillParameters(method), ";") +
           "\n";
  }
  return out + "};\n\n";
}

std::string ActorText(const Interface& interface) {
  const auto& type = interface.type;
  std::string doc = interface.doc;
  if (!doc.empty()) doc += "\n";
  doc += "Derive your actor class from this class. " +
         (interface.state.empty() ? "The actor has no stored state."
          : !interface.state_value.empty()
              ? "Its member state_ is stored."
              : "It has no state_, so write Save() and Load():\n" + interface.state + " " +
                    interface.why_no_state_value + ".");
  std::string out = Comment(doc, "");
  out += "class " + interface.path + "::Actor : public ::troupe::" +
         (interface.state_value.empty() ? "TypedActor<" : "ActorWithState<") + type;
  if (!interface.state.empty()) out += ", " + interface.state;
  if (!interface.state_value.empty()) out += ", " + interface.state_value;
  out += "> {\n public:\n";
  if (!interface.state_form.empty()) out += "  using StateForm_ = " + interface.state_form + ";\n";
  for (const auto& method : interface.methods) {
    if (method.role != Role::kOrdinary) continue;
    if (!out.ends_with(":\n")) out += "\n";
    out += MethodComment(method);
    out += Listed("  virtual ::troupe::Task<" + ActorResult(method) + "> " + method.name,
                  ActorParameters(method), method.read_only ? " const = 0;" : " = 0;") +
           "\n";
  }
  if (!out.ends_with(":\n")) out += "\n";
  out +=
      "  // Passes each received call to one of the methods above.\n"
      "  template <typename = void>\n"
      "  static ::troupe::Dispatched Dispatch(\n"
      "      Actor& self_, uint64_t interface_, uint16_t method_, ::troupe::AnyCall call_);\n";
  return out + WorkflowMembersText(interface) + ListErrorsText(interface) + "};\n\n";
}

}  // namespace

std::string HeaderText(const File& file) {
  std::string out = "// Generated from " + BaseName(file.schema) +
                    ".capnp by capnpc-troupe. To change it, change the schema.\n#pragma once\n\n"
                    "#include <cstdint>\n#include <limits>\n#include <string>\n#include "
                    "<string_view>\n#include <vector>\n\n"
                    "#include \"" +
                    BaseName(file.schema) + ".capnp.h\"\n";
  if (!file.interfaces.empty()) {
    out += "#include \"kj/function.h\"\n#include \"troupe/actors/actor.h\"\n";
  }
  if (std::any_of(file.interfaces.begin(), file.interfaces.end(),
                  [](const Interface& interface) { return interface.streams(); })) {
    out += "#include \"troupe/actors/stream.h\"\n";
  }
  if (std::ranges::any_of(file.interfaces, &Interface::has_workflows))
    out += "#include \"troupe/workflows/generated.h\"\n";
  if (std::ranges::any_of(file.interfaces, [](const auto& one) { return !one.indexes.empty(); }))
    out += "#include \"troupe/queries/indexes.h\"\n";
  if (!file.errors.empty()) out += "#include \"troupe/actors/declared_error.h\"\n";
  out += "#include \"troupe/actors/calls/values.h\"\n";
  out += "#include \"troupe/actors/stored_form.h\"\n";
  const std::set<std::string> includes(file.includes.begin(), file.includes.end());
  for (const auto& include : includes) out += "#include " + include + "\n";
  out += "\n" + Namespace(file, true);
  for (const auto& interface : file.interfaces) out += RefText(interface);
  for (const auto& value : file.values) out += HeaderValueText(value);
  for (const auto& reply : file.replies) out += HeaderValueText(reply);
  for (const auto& error : file.errors) out += ErrorText(error);
  for (const auto& interface : file.interfaces) out += SignalInfoText(interface);
  for (const auto& interface : file.interfaces) out += TellText(interface);
  for (const auto& interface : file.interfaces) {
    if (interface.streams()) out += WriterText(interface);
  }
  for (const auto& interface : file.interfaces) out += IndexesText(interface);
  for (const auto& interface : file.interfaces) out += ActorText(interface);
  if (out.ends_with("\n\n")) out.pop_back();
  out += Namespace(file, false);
  return Unqualified(file, out + "\n#include \"" + BaseName(file.schema) + ".troupe-inl.h\"\n");
}

}  // namespace troupe::capnpc
