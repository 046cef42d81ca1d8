// The functions of the class Analysis that describe and check workflows and signals.
#include "analysis.h"
#include "annotations.h"
#include "troupe/actors/names/long_poll_ids.h"
#include "workflow_schema.h"

namespace troupe::capnpc {

void Analysis::AddRole(Node of, Node actor, SchemaMethod schema, Method& out) {
  constexpr uint64_t kWorkflowsFile = 0xe5c1b7a94d3f6082;
  const auto has = [&](uint64_t id) { return Find(schema.getAnnotations(), id).times > 0; };
  if (of.getScopeId() == kWorkflowsFile) out.role = Role::kHasWorkflows;
  if (IsLongPollInterface(of.getId()) && out.ordinal == 0) {
    out.role = Role::kResult;
    out.doc = "Waits for the end of the workflow `id`, and returns its results.\n";
  } else if (IsLongPollInterface(of.getId())) {
    out.role = Role::kStartAgain;
    out.doc = "Starts the workflow `id` in place of its run `ended_run`, if that has ended.\n";
  }
  if (!has(annotation::kWorkflow) && !has(annotation::kSignal)) return;

  const bool is_signal = has(annotation::kSignal);
  out.role = is_signal ? Role::kSignal : Role::kWorkflow;
  const auto complain = [&](const char* what) {
    schema_.Complain(of, out.schema_name,
                     (is_signal ? "the signal `" : "the workflow `") + out.schema_name + what);
  };
  if (out.params_whole || out.params.empty() || out.params[0].name != "id" ||
      !schema_.Get(schema.getParamStructType())
           .getStruct()
           .getFields()[0]
           .getSlot()
           .getType()
           .isText())
    return complain("` needs `id :Text` as its first parameter");
  if (out.read_only || (is_signal && (has(annotation::kWorkflow) || has(annotation::kThrows))))
    complain("` can have no other annotation of troupe");
  if (of.getIsGeneric() || schema.getImplicitParameters().size() > 0)
    complain("` cannot have type parameters");
  if (out.stream || (is_signal && out.results != Results::kNone))
    complain("` is answered at once, so it cannot have results or be a stream");
  if (!StateOf(actor)) complain("` needs an actor with a state, whose struct may be empty");
  if (!is_signal) return;
  if (out.in_place) complain("` is stored as a plain value, so it cannot take a reader");

  // As for a struct with results, a parent that is an actor has declared it already.
  const Node owner = IsActor(of) ? of : actor;
  const std::string local = FreeName(owner, out.name);
  out.signal = NameOf(owner) + "::" + local;
  if (owner.getId() != actor.getId()) return;
  Declare(owner, "struct " + local + ";");
  out_.values.push_back({out.params_struct,
                         Relative(owner) + "::" + local,
                         local,
                         "The signal `" + out.schema_name + "`, as a workflow receives it.",
                         {out.params.begin() + 1, out.params.end()},
                         true});
}

void Analysis::LinkWorkflows(Node node, Interface& interface) {
  const auto count = [&](Role role) {
    return std::ranges::count(interface.methods, role, &Method::role);
  };
  const std::string name = "interface " + schema_.ShortName(node);
  if (count(Role::kWorkflow) == 0 && count(Role::kSignal) + count(Role::kHasWorkflows) > 0)
    schema_.Complain(node, "", name + " has signals or extends HasWorkflows, but has no workflow");
  if (count(Role::kWorkflow) > kWorkflowsOfActorMax) {
    schema_.Complain(node, "",
                     name + " has more than " + std::to_string(kWorkflowsOfActorMax) +
                         " workflows: divide them among several actor types");
  }
  for (Method& method : interface.methods) {
    const auto result = std::ranges::find(interface.methods,
                                          LongPollInterfaceOf(method.interface_id, method.ordinal),
                                          &Method::interface_id);
    if (method.role != Role::kWorkflow || result == interface.methods.end()) continue;
    // The declared errors are those of the workflow, and not of its start.
    result->errors = std::exchange(method.errors, {});
    if (result->results != Results::kBuilder) continue;
    schema_.Complain(node, method.schema_name,
                     "the workflow `" + method.schema_name +
                         "` returns its results, so they must be plain values and no readers");
  }
}

}  // namespace troupe::capnpc
