// The functions of the class Analysis that describe actors and their methods.
#include <algorithm>
#include <utility>

#include "analysis.h"
#include "annotations.h"
#include "names.h"

namespace troupe::capnpc {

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
    out.deadline_ms = found.value.getStruct().getAs<schema::Duration>().getMilliseconds();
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

}  // namespace troupe::capnpc
