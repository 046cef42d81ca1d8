#include "workflow_text.h"

#include "names.h"
#include "text.h"
#include "troupe/actors/names/long_poll_ids.h"

namespace troupe::capnpc {
namespace {

// Returns the method that awaits the results of `workflow` (workflow_schema.h).
const Method& ResultOf(const Interface& interface, const Method& workflow) {
  const uint64_t id = workflow.role == Role::kStartAgain
                          ? workflow.interface_id
                          : LongPollInterfaceOf(workflow.interface_id, workflow.ordinal);
  return *std::ranges::find(interface.methods, id, &Method::interface_id);
}

std::string TaskOfWorkflow(const Interface& interface, const Method& workflow) {
  return "::troupe::Task<" + ActorResult(ResultOf(interface, workflow)) + ">";
}

// The parameters of the workflow's static function, which has `flow` in place of the id.
std::vector<std::string> ParametersOfWorkflow(const Method& workflow) {
  std::vector<std::string> parameters = ActorParameters(workflow);
  const bool is_taken = std::ranges::count(workflow.params, "flow", &Field::name) > 0;
  parameters[0] = is_taken ? "Workflow& flow_" : "Workflow& flow";
  return parameters;
}

// Its functions have the result types of the workflows, so that they can follow a co_return.
std::string SuccessorText(const Interface& interface) {
  std::string out = "  // For Workflow::ContinueAs().\n  struct Successor_ {\n    " +
                    interface.type + "::Ref ref_;\n    ::std::string id_;\n";
  for (const auto& method : interface.methods) {
    if (method.role != Role::kWorkflow) continue;
    std::vector<std::string> parameters = ActorParameters(method), arguments;
    parameters.erase(parameters.begin());
    for (const auto& field : method.params) arguments.push_back(field.name);
    arguments[0] = "id_";
    const std::string result = ActorResult(ResultOf(interface, method));
    out += "    template <typename = void>\n" +
           Listed("    " + result + " " + method.name, parameters, " const {") + "\n" +
           Listed("      static_cast<void>(ref_." + method.name, arguments, ");") + "\n" +
           (result == "void" ? "" : "      return {};\n") + "    }\n";
  }
  return out + "  };\n";
}

void ReplaceFirst(std::string& text, const std::string& from, const std::string& to) {
  if (const size_t at = text.find(from); at != text.npos) text.replace(at, from.size(), to);
}

}  // namespace

std::string SignalInfoText(const Interface& interface) {
  std::string out;
  for (const auto& method : interface.methods) {
    if (!method.signal.starts_with(interface.type + "::")) continue;
    out += "constexpr ::troupe::workflows::SignalInfo<" + interface.type + "> InfoOfSignal(const " +
           method.signal + "*) {\n  return {\"" + method.schema_name + "\"};\n}\n\n";
  }
  return out;
}

std::string WorkflowMembersText(const Interface& interface) {
  if (!interface.has_workflows()) return "";
  std::string out = "\n  // Your class has a public static function for each workflow:\n";
  for (const auto& method : interface.methods) {
    if (method.role != Role::kWorkflow) continue;
    out += Comment(Listed("  static " + TaskOfWorkflow(interface, method) + " " + method.name,
                          ParametersOfWorkflow(method), ";"),
                   "  ");
  }
  return out + "  using Workflow = ::troupe::WorkflowOf<" + interface.type + ">;\n" +
         "  // To keep the histories of ended workflows for another time than a day, give your "
         "class\n"
         "  // a public absl::Duration of this name.\n"
         "  static constexpr ::std::nullopt_t kKeepHistories = ::std::nullopt;\n" +
         SuccessorText(interface) +
         "  template <typename Self_>\n"
         "  static ::troupe::Task<void> CallWorkflow(::troupe::workflows::Steps& steps_,\n"
         "      uint64_t interface_, uint16_t method_, ::capnp::AnyStruct::Reader any_);\n"
         "  template <typename Self_>\n"
         "  static void AddToType_(::troupe::ActorType& type_) {\n"
         "    ::troupe::workflows::AddToType(type_, &CallWorkflow<Self_>, Self_::kKeepHistories);\n"
         "  }\n";
}

// Only the first function in `text` changes. A variant such as CollectWith() does not know the id.
std::string ReturningStarted(const Interface& interface, const Method& method, std::string text) {
  if (method.role != Role::kWorkflow && method.role != Role::kStartAgain) return text;
  const Method& result = ResultOf(interface, method);
  ReplaceFirst(text, "::troupe::Task<void>", "::troupe::Started<" + ActorResult(result) + ">");
  ReplaceFirst(text, "call_.Send();",
               "{call_.Send(::troupe::workflows::ReadStart), *this, id, " +
                   Hex(result.interface_id) +
                   ",\n      [](const ::troupe::AnyRef& ref_, ::std::string_view id_) {\n"
                   "        return " +
                   interface.type + "::Ref(ref_)." + result.name + "(id_);\n      }};");
  return text;
}

std::string WorkflowCaseText(const Method& method) {
  const std::string begin = "        return ::troupe::workflows::";
  switch (method.role) {
    case Role::kOrdinary:
      break;
    case Role::kWorkflow:
      return begin + "RunStart(self_, interface_, method_, call_);\n";
    case Role::kStartAgain:
      return begin + "RunStartAgain(self_, interface_, call_);\n";
    case Role::kResult:
      return begin + "RunResult(self_, interface_, call_);\n";
    case Role::kSignal:
      return Listed(begin + "RunSignal",
                    {"self_", "::capnp::typeId<" + method.params_struct + ">()",
                     "\"" + method.schema_name + "\"", "call_"},
                    ";\n");
    case Role::kHasWorkflows:
      return begin + "RunHasWorkflows(self_, method_, call_);\n";
  }
  return "";
}

// The arguments are temporaries, which a coroutine must not take by reference. So the function must
// have exactly the declared type, as `override` would demand of a method.
std::string CallWorkflowText(const Interface& interface) {
  if (!interface.has_workflows()) return "";
  std::string out =
      "template <typename Self_>\n::troupe::Task<void> " + interface.path +
      "::Actor::CallWorkflow(::troupe::workflows::Steps& steps_,\n"
      "    uint64_t interface_, uint16_t method_, ::capnp::AnyStruct::Reader any_) {\n"
      "  auto flow_ = ::kj::heap<Workflow>(steps_);\n";
  for (const auto& method : interface.methods) {
    if (method.role != Role::kWorkflow) continue;
    const Method& result = ResultOf(interface, method);
    const std::string task = TaskOfWorkflow(interface, method);
    std::vector<std::string> types, arguments;
    for (const auto& field : method.params) {
      types.push_back(field.type);
      arguments.push_back(ReadingText(field, "params_"));
    }
    types[0] = "Workflow&";
    arguments[0] = "*flow_";
    std::string declaration = "static " + task + " " + method.name + "(";
    for (const auto& parameter : ParametersOfWorkflow(method))
      declaration += (declaration.ends_with("(") ? "" : ", ") + parameter;
    out += "  if (interface_ == " + Hex(method.interface_id) +
           " && method_ == " + std::to_string(method.ordinal) + ") {\n" +
           Listed("    using Function_ = " + task + " (*)", types, ";") +
           "\n    static_assert(requires { static_cast<Function_>(&Self_::" + method.name +
           "); },\n        \"the workflow needs a public function that takes its parameters by "
           "value: \"\n        \"" +
           declaration + ")\");\n" + "    [[maybe_unused]] auto params_ = any_.as<" +
           method.params_struct + ">();\n" +
           Listed("    auto function_ = Self_::" + method.name, arguments, ";") +
           "\n    return ::troupe::workflows::Finish(steps_, flow_, ::kj::mv(function_)" +
           (result.result_type.empty() ? "" : ",\n" + WritingText(result)) + ");\n  }\n";
  }
  return out + "  KJ_UNREACHABLE;\n}\n\n";
}

}  // namespace troupe::capnpc
