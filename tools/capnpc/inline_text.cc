#include <algorithm>

#include "text.h"
#include "workflow_text.h"

namespace troupe::capnpc {
namespace {

// Returns a C++ expression that reads the field from the reader `in`.
std::string Get(const Field& field, const std::string& in) {
  const std::string get = field.accessor.empty() ? in : in + ".get" + field.accessor + "()";
  if (field.kind == Kind::kScalar || field.codec.empty()) return get;
  return field.codec + "::Read(" + get + ")";
}

// Returns a C++ statement that sets the field in the builder `out` to `value`.
std::string Set(const Field& field, const std::string& out, const std::string& value) {
  const std::string& name = field.accessor;
  const std::string write = field.codec + "::Write(" + value + ", " + out;
  switch (field.kind) {
    case Kind::kVoid:
      return out + ".set" + name + "();";
    case Kind::kBytes:
    case Kind::kList:
      return write + ".init" + name + "(" + field.codec + "::Size(" + value + ")));";
    case Kind::kValue:
      return write + (name.empty() ? ");" : ".init" + name + "());");
    case Kind::kRef:
    case Kind::kAnyRef:
      return out + ".set" + name + "(" + field.codec + "::ToWire(" + value + "));";
    case Kind::kAny:
      return out + ".get" + name + "().set(" + value + ");";
    case Kind::kScalar:
    case Kind::kReader:
      break;
  }
  return out + ".set" + name + "(" + value + ");";
}

std::string InlineUnionText(const ValueStruct& value) {
  const auto define = [&](const std::string& result, const std::string& head,
                          const std::string& body) {
    // The result comes last, because a name that begins with "::" must not follow another name.
    return "inline auto " + value.path + "::" + head + " -> " + result + " {\n  " + body +
           "\n}\n\n";
  };
  const std::string which = value.type + "::Which";
  std::string out =
      define(which, "which() const", "return static_cast<" + which + ">(one_of_.which());");
  for (size_t i = 0; i < value.alternatives.size(); ++i) {
    const Alternative& one = value.alternatives[i];
    const Field& field = one.field;
    const std::string index = "<" + std::to_string(i) + ">";
    const bool is_void = field.kind == Kind::kVoid;
    const std::string parameter = is_void ? "()" : "(" + field.type + " value_)";
    const std::string argument = is_void ? "();" : "(::std::move(value_));";
    out += define(value.local, one.make + parameter,
                  value.local + " made_;\n  made_." + one.set + argument + "\n  return made_;");
    out += define("bool", one.is + "() const", "return which() == " + one.enumerator + ";");
    out += define(is_void ? "void" : field.type + "&", one.set + parameter,
                  (is_void ? "one_of_.Set" : "return one_of_.Set") + index + argument);
    if (is_void) continue;
    const std::string get = "return one_of_.Get" + index + "(\"" + one.label + "\");";
    out += define("const " + field.type + "&", field.name + "() const", get);
    out += define(field.type + "&", field.name + "()", get);
  }
  return out;
}

// Returns a C++ statement that tells `out_` where the field lies in its struct.
std::string ListField(const Field& field, const std::string& value) {
  if (!field.offset) return value + ".ListFields_(out_);";
  const std::string arguments = std::to_string(*field.offset) + ", " + value;
  if (field.kind != Kind::kScalar)
    return "out_.template Pointer<" + field.form + ">(" + arguments + ");";
  return "out_.Number(" + arguments + (field.default_bits.empty() ? "" : ", ") +
         field.default_bits + ");";
}

// Returns the function that Record::ListFields() in troupe/actors/stored_form.h describes.
std::string ListFieldsText(const ValueStruct& value) {
  if (!value.has_form) return "";
  std::string body;
  for (const auto& field : value.fields) body += "  " + ListField(field, field.name) + "\n";
  if (!value.alternatives.empty()) {
    body += "  out_.Number(" + std::to_string(value.which_offset) + ", one_of_.which());\n";
    body += "  switch (which()) {\n";
    for (const auto& one : value.alternatives) {
      body += "    case " + one.enumerator + ":\n";
      if (one.field.kind != Kind::kVoid)
        body += "      " + ListField(one.field, one.field.name + "()") + "\n";
      body += "      break;\n";
    }
    body +=
        "    default:\n      ::troupe::plain::ThrowUnknownMember(\"" + value.path + "\");\n  }\n";
  }
  return "template <typename Out_>\ninline void " + value.path +
         "::ListFields_(Out_& out_) const {\n" + (body.empty() ? "  (void)out_;\n" : body) +
         "}\n\n";
}

std::string InlineValueText(const ValueStruct& value) {
  std::string read, write;
  for (const auto& field : value.fields) {
    read += "  value_." + field.name + " = " + Get(field, "in_") + ";\n";
    write += "  " + Set(field, "out_", field.name) + "\n";
  }
  if (!value.alternatives.empty()) {
    read += "  switch (in_.which()) {\n";
    write += "  switch (which()) {\n";
    for (const auto& one : value.alternatives) {
      const std::string begin = "    case " + one.enumerator + ":\n      ";
      const std::string argument = one.field.kind == Kind::kVoid ? "" : Get(one.field, "in_");
      read += begin + "value_." + one.set + "(" + argument + ");\n      break;\n";
      write += begin + Set(one.field, "out_", one.field.name + "()") + "\n      break;\n";
    }
    read += "    default:\n      value_.one_of_.SetUnknown(in_.which());\n  }\n";
    write +=
        "    default:\n      ::troupe::plain::ThrowUnknownMember(\"" + value.path + "\");\n  }\n";
  } else if (value.fields.empty()) {
    read = "  (void)in_;\n";
    write = "  (void)out_;\n";
  }
  return (value.alternatives.empty() ? "" : InlineUnionText(value)) + "inline " + value.path + " " +
         value.path + "::Read(" + value.type + "::Reader in_) {\n  " + value.local + " value_;\n" +
         read + "  return value_;\n}\n\ninline void " + value.path + "::Write(" + value.type +
         "::Builder out_) const {\n" + write + "}\n\n";
}

// Returns the C++ text of a function that reads the results of an answered call.
std::string Reading(const Method& method) {
  const std::string results = "results_.as<" + method.results_struct + ">()";
  std::string out = "[](::capnp::AnyStruct::Reader results_) {\n";
  if (method.results == Results::kReply) {
    out += "    auto in_ = " + results + ";\n    return " + method.result_type + "{";
    for (size_t i = 0; i < method.result_fields.size(); ++i) {
      out += (i == 0 ? "" : ", ") + Get(method.result_fields[i], "in_");
    }
    out += "};\n";
  } else {
    out += "    return " + Get(method.result_fields[0], results) + ";\n";
  }
  return out + "  }";
}

std::string Sending(const Method& method) {
  switch (method.results) {
    case Results::kNone:
      return "  return call_.Send();\n";
    case Results::kBuilder:
      return "  return call_.SendForResponse<" + method.results_struct + ">();\n";
    case Results::kOne:
    case Results::kReply:
      break;
  }
  return "  return call_.Send<" + method.result_type + ">(" + Reading(method) + ");\n";
}

// Returns the C++ arguments that identify the method, such as "0x1234u, 2": the interface's id and
// the method's number. Its deadline follows if it has one, and a mark if it only reads.
std::string Named(const Method& method) {
  std::string out = Hex(method.interface_id) + ", " + std::to_string(method.ordinal);
  if (method.deadline_ms != 0) {
    out += ", ::absl::Milliseconds(" + std::to_string(method.deadline_ms) + ")";
  } else if (method.read_only) {
    out += ", {}";
  }
  return method.read_only ? out + ", /*is_read=*/true" : out;
}

// Returns C++ statements that write the parameters into a call. `call` is how the statements access
// the call: "call_." if the C++ variable `call_` is an object, "call_->" if it is a pointer.
std::string SettingParams(const Method& method, const std::string& call) {
  const std::string params = call + "Params<" + method.params_struct + ">()";
  if (method.params_whole) {
    const auto& field = method.params.front();
    return field.kind == Kind::kValue ? "  " + Set(field, params, field.name) + "\n"
                                      : "  " + call + "SetParams(" + field.name + ");\n";
  }
  if (method.params.empty()) return "  " + params + ";\n";
  std::string out = "  auto params_ = " + params + ";\n";
  for (const auto& field : method.params) out += "  " + Set(field, "params_", field.name) + "\n";
  return out;
}

// Returns the C++ definition of a method that calls an actor, and of its variant such as
// DepositWith() if there is one. The string arguments are pieces of C++ text:
// - `result`, `name` and `end`: see CallingHead().
// - `made`: the statements that create the call.
// - `call`: how the body accesses the call, "call_." or "call_->".
// - `sending`: the statements that send the call.
std::string CallingText(const Method& method, const std::string& result, const std::string& name,
                        const std::string& end, const std::string& call, const std::string& made,
                        const std::string& sending) {
  std::string out = CallingHead(method, Defaults::kLeftOut, "", result, name, end) + made +
                    SettingParams(method, call) + sending + "}\n\n";
  if (!method.in_place) return out;
  return out + "template <typename>\n" +
         Listed("::troupe::Task<" + result + "> " + name + "With", FillParameters(method), end) +
         "\n" + made + "  fill(" + call + "Params<" + method.params_struct + ">());\n" + sending +
         "}\n\n";
}

std::string RefMethodText(const Interface& interface, const Method& method) {
  std::string errors;
  for (const auto& error : method.errors)
    errors += (errors.empty() ? "" : ", ") + error.type + "::" + error.local;
  if (!errors.empty()) errors = "  call_.Throws<" + errors + ">();\n";
  return CallingText(
      method, RefResult(method), interface.path + "::Ref::" + method.name, " const {", "call_.",
      "  ::troupe::OutCall call_(*this, " + Named(method) + ");\n" + errors, Sending(method));
}

std::string WriterMethodText(const Interface& interface, const Method& method) {
  return CallingText(method, "void", interface.path + "::Writer::" + method.name, " {", "call_->",
                     "  auto call_ = NewStreamCall(" + Named(method) + ");\n",
                     "  return SendStreamCall(kj::mv(call_));\n");
}

// Returns the C++ text of a function that writes a method's return value into the results.
std::string Writing(const Method& method) {
  const std::string indent = "            ";
  const std::string results = "results_.Init<" + method.results_struct + ">()";
  std::string out =
      indent + "[](::troupe::MessageRoot& results_, const " + method.result_type + "& value_) {\n";
  if (method.results == Results::kOne && method.result_fields[0].kind != Kind::kBytes) {
    out += indent + "  " + Set(method.result_fields[0], results, "value_") + "\n";
  } else {
    out += indent + "  auto out_ = " + results + ";\n";
    for (const auto& field : method.result_fields) {
      const bool one = method.results == Results::kOne;
      out += indent + "  " + Set(field, "out_", one ? "value_" : "value_." + field.name) + "\n";
    }
  }
  return out + indent + "}";
}

std::string CaseText(const Method& method) {
  std::string out =
      "      case " + std::to_string(method.ordinal) + ": {  // " + method.schema_name + "\n";
  if (method.role != Role::kOrdinary) return out + WorkflowCaseText(method) + "      }\n";
  const std::string params = "::troupe::ParamsOf(call_).as<" + method.params_struct + ">()";
  if (!method.params.empty()) out += "        auto params_ = " + params + ";\n";
  std::vector<std::string> arguments;
  for (const auto& field : method.params) arguments.push_back(Get(field, "params_"));
  if (method.results == Results::kBuilder) {
    out += "        auto results_ = call_.getResults().initAs<" + method.results_struct + ">();\n";
    arguments.push_back("results_");
  }
  if (method.result_type.empty()) {
    const std::string answer = method.stream ? "AnswerStream" : "Answer";
    out += Listed("        return ::troupe::" + answer + "(self_." + method.name, arguments, ");") +
           "\n";
  } else {
    out += "        return ::troupe::Answer<" + method.result_type + ">(\n" +
           Listed("            self_." + method.name, arguments, ", call_,") + "\n" +
           Writing(method) + ");\n";
  }
  return out + "      }\n";
}

std::string DispatchText(const Interface& interface) {
  std::string out = "template <typename>\n::troupe::Dispatched " + interface.path +
                    "::Actor::Dispatch(\n    Actor& self_, uint64_t interface_, uint16_t method_, "
                    "::troupe::AnyCall call_) {\n";
  // Each round of this loop handles all methods of one interface. These methods are next to each
  // other in the list.
  for (size_t i = 0; i < interface.methods.size();) {
    const uint64_t id = interface.methods[i].interface_id;
    out += "  if (interface_ == " + Hex(id) + ") {\n    switch (method_) {\n";
    for (; i < interface.methods.size() && interface.methods[i].interface_id == id; ++i) {
      out += CaseText(interface.methods[i]);
    }
    out += "    }\n  }\n";
  }
  return out + "  return self_.UnknownMethod(interface_, method_, call_);\n}\n\n";
}

}  // namespace

std::string ReadingText(const Field& field, const std::string& in) { return Get(field, in); }
std::string WritingText(const Method& method) { return Writing(method); }
std::string SettingText(const Field& field, const std::string& out, const std::string& value) {
  return Set(field, out, value);
}

std::string InlineText(const File& file) {
  std::string out = "// The function bodies for " + BaseName(file.schema) +
                    ".troupe.h. Generated from " + BaseName(file.schema) +
                    ".capnp by capnpc-troupe.\n#pragma once\n\n"
                    "#include \"troupe/actors/calls/generated.h\"\n\n";
  std::string name;
  for (const auto& part : file.namespaces) name += (name.empty() ? "" : "::") + part;
  if (!name.empty()) out += "namespace " + name + " {\n\n";
  for (const auto& value : file.values) out += InlineValueText(value) + ListFieldsText(value);
  for (const auto& interface : file.interfaces) {
    for (const auto& parent : interface.parents) {
      out += "inline " + interface.path + "::Ref::operator " + parent +
             "::Ref() const {\n  return " + parent +
             "::Ref(static_cast<const ::troupe::AnyRef&>(*this));\n}\n\n";
    }
    for (const auto& method : interface.methods)
      out += ReturningStarted(interface, method, RefMethodText(interface, method));
    for (const auto& method : interface.methods) {
      if (method.stream) out += WriterMethodText(interface, method);
    }
    out += IndexBodiesText(interface);
    out += DispatchText(interface);
    out += CallWorkflowText(interface);
  }
  if (out.ends_with("\n\n")) out.pop_back();
  if (!name.empty()) out += "\n}  // namespace " + name + "\n";
  return Unqualified(file, out);
}

}  // namespace troupe::capnpc
