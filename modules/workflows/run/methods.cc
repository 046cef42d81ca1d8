// What the methods of an actor do with its workflows: start, signal, cancel and show them, and
// return their results. Each function is part of the running turn.
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/generated.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/calls/plain_client.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/names/long_poll_ids.h"
#include "troupe/workflows/generated.h"
#include "troupe/workflows/hosted_type.h"
#include "troupe/workflows/run/checksums.h"
#include "troupe/workflows/run/compensate.h"
#include "troupe/workflows/run/start_again.h"
#include "troupe/workflows/run/timeline.h"
#include "troupe/workflows/run/workflow_part.h"

namespace troupe::workflows {
namespace {

using Admin = schema::HasWorkflows;

WorkflowPart& PartToChange(ActorContext& context) {
  WorkflowPart& part = WorkflowPart::Of(context);
  part.actor.Require(ActorAccess::Turn::kChanging, "a function for workflows");
  part.histories.RequireRoom();
  return part;
}

[[noreturn]] void Refuse(WorkflowPart& part, const std::string& id, const std::string& why,
                         ErrorCode code = ErrorCode::kNone) {
  const std::string shown = absl::Utf8SafeCEscape(id.substr(0, kWorkflowNameBytesMax));
  Throw(Failed(absl::StrCat("workflow \"", shown, "\" of ", part.actor.Name(), why), code));
}

Record Existing(WorkflowPart& part, const std::string& id) {
  auto record = part.histories.Find(id);
  if (!record) Refuse(part, id, " was never started, or has ended long ago", kWorkflowUnknown);
  return *std::move(record);
}

Record UnderWay(WorkflowPart& part, const std::string& id) {
  Record record = Existing(part, id);
  if (record.ended()) Refuse(part, id, " has ended already", kWorkflowEnded);
  return record;
}

std::string BytesOf(capnp::AnyStruct::Reader params) {
  OutgoingMessage message;
  message.root().setAs<capnp::AnyStruct>(params);
  return std::string(message.Borrow().bytes());
}

Dispatched Done() { return Answer(ReadyNow()); }

void Terminate(WorkflowPart& part, const std::string& id, Record& record) {
  part.LeaveRemains(id, record, "its workflow was terminated");
  record.status = Status::CANCELLED;
  record.detail = "terminated, without compensations; before that: " + record.detail;
  part.End(id, record, Input::ErrorOfCall(0, Failed(record.detail, ErrorCode::kEnded)));
}

void Cancel(ActorContext& context, Admin::CancelWorkflowParams::Reader params) {
  WorkflowPart& part = PartToChange(context);
  const std::string id = ToString(params.getId());
  if (Existing(part, id).status == Status::CANCELLED) return;
  Record record = UnderWay(part, id);
  params.getTerminate() ? Terminate(part, id, record) : part.Cancel(id, record);
}

// The next turn of the workflow sees the flag, and goes on without the function (W8).
void ForceCompensation(ActorContext& context, const std::string& id) {
  WorkflowPart& part = PartToChange(context);
  Record record = UnderWay(part, id);
  if (record.forced && record.inputs >= 4 * kWorkflowStepsMax)
    Refuse(part, id, " has no room for more requests");
  record.forced = true;
  part.Add(id, record, {{Input::Kind::kGiveUp}});
}

bool RetryIfStuck(ActorContext& context, const std::string& id) {
  WorkflowPart& part = PartToChange(context);
  Record record = Existing(part, id);
  const bool waits = record.status == Status::STUCK || record.failing;
  if (waits) part.RetryNow(id, record);
  return waits;
}

bool FailIfStuck(ActorContext& context, const std::string& id) {
  if (Existing(WorkflowPart::Of(context), id).status != Status::STUCK) return false;
  ForceCompensation(context, id);
  return true;
}

Dispatched AnswerStart(AnyCall call, const WorkflowStart& start) {
  WriteResults(call, [&](MessageRoot& results) {
    auto out = results.Init<schema::WorkflowStart>();
    out.setStarted(start.started);
    out.setRun(start.run.c_str());
    out.setEnded(start.ended);
  });
  return Done();
}

// Returns true if the schema's author has given this workflow results.
bool HasResults(const ActorType& type, uint64_t interface_id, uint16_t method_id) {
  const MethodInfo* const result = type.FindMethod(LongPollInterfaceOf(interface_id, method_id), 0);
  return result != nullptr && result->results->schema().getFields().size() > 0;
}

// Starts a workflow unless its id is taken. `ended_run` names a run that need not keep the id.
WorkflowStart Start(ActorContext& context, uint64_t interface_id, uint16_t method_id,
                    capnp::AnyStruct::Reader params, std::string_view ended_run) {
  WorkflowPart& part = PartToChange(context);
  const std::string id = IdIn(params);
  if (id.empty() || id.size() > kWorkflowNameBytesMax || id.find('\0') != id.npos)
    Refuse(part, id,
           absl::StrCat(": expected an id of 1 to ", kWorkflowNameBytesMax, " bytes of text"));
  const InboundCall* const inbound = part.actor.kept.turn->call.get();
  if (inbound != nullptr && IsFromPlainClient(inbound->header()) &&
      HasResults(part.actor.self.type, interface_id, method_id)) {
    Refuse(
        part, id,
        " was not started, because a plain Cap'n Proto client would take the answer to the start "
        "for the workflow's results; start it by HTTP, or from a method of an actor");
  }
  const MethodInfo* const method = part.actor.self.type.FindMethod(interface_id, method_id);
  const CallChecksum checksum({}, interface_id, method_id, params,
                              method ? std::optional(method->params->schema()) : std::nullopt);
  if (const auto known = part.histories.Find(id)) {
    std::string run = known->NameOfRun();
    if (!known->ended() || run != ended_run) {
      if (checksum.Matches(known->checksum))
        return {.run = std::move(run), .ended = known->ended()};
      Refuse(part, id, " was started before with other arguments: choose another id",
             kWorkflowIdTaken);
    }
    part.histories.Erase(id);
  }
  // A history may stay for years, so it keeps no token.
  const CallMetadata starter = context.Metadata().With(kAuthorization, "").With(kDirectCaller, "");
  Input start{{Input::Kind::kStart}, BytesOf(params), EncodeEntries(starter)};
  if (start.value.size() > kWorkflowValueBytesMax)
    Throw(TooLarge("its parameters", start.value.size()));
  const auto parent = inbound == nullptr ? std::nullopt : NoteOf(*inbound);
  Record record{{.run = part.actor.self.host.RandomId(),
                 .parent = parent ? parent->first.run.lo : 0,
                 .interface_id = interface_id,
                 .checksum = checksum.AtLevel(part.actor.self.worker.map().format_level),
                 .started = absl::ToUnixNanos(part.actor.WallNow()),
                 .method_id = method_id}};
  if (part.actor.self.worker.map().format_level >= kLevelOfDetails) part.histories.CountIds();
  part.Add(id, record, std::move(start));
  return {.started = true, .run = record.NameOfRun()};
}

}  // namespace

Dispatched RunStart(ActorBase& actor, uint64_t interface_id, uint16_t method_id, AnyCall call) {
  return AnswerStart(call, Start(ContextOf(actor), interface_id, method_id, ParamsOf(call), ""));
}

Dispatched RunStartAgain(ActorBase& actor, uint64_t result_interface, AnyCall call) {
  ActorContext& context = ContextOf(actor);
  const capnp::AnyStruct::Reader again = ParamsOf(call);
  for (const auto& [key, method] : WorkflowPart::Of(context).actor.type().methods) {
    if (!method.HasAnnotation(kWorkflowAnnotation) ||
        LongPollInterfaceOf(key.first, key.second) != result_interface)
      continue;
    OutgoingMessage plain;
    return AnswerStart(call, Start(context, key.first, key.second, WithoutEndedRun(again, plain),
                                   EndedRunIn(again)));
  }
  KJ_FAIL_REQUIRE("a result interface belongs to no workflow");
}

void AddSignal(ActorContext& context, const std::string& id, uint64_t signal, std::string_view name,
               std::string_view message) {
  WorkflowPart& part = PartToChange(context);
  Record record = UnderWay(part, id);
  if (record.ending() && std::ranges::count(record.listens, signal) == 0)
    Refuse(part, id, " is ending, and takes no more signals", kWorkflowEnding);
  if (message.size() > kWorkflowValueBytesMax) Throw(TooLarge("a signal", message.size()));
  // Signals come from outside, and must leave the workflow room to end.
  if (record.signals >= kWorkflowStepsMax ||
      record.bytes + message.size() > kWorkflowBytesMax * 3 / 4)
    Refuse(part, id, " has no room for more signals");
  part.Add(id, record, Input::Signal(signal, name, message));
}

Dispatched RunSignal(ActorBase& actor, uint64_t signal, std::string_view name, AnyCall call) {
  const capnp::AnyStruct::Reader params = ParamsOf(call);
  AddSignal(ContextOf(actor), IdIn(params), signal, name, BytesOf(params));
  return Done();
}

// WorkflowPart::Screen() has held the call back until the workflow has ended.
Dispatched RunResult(ActorBase& actor, uint64_t interface_id, AnyCall call) {
  WorkflowPart& part = WorkflowPart::Of(ContextOf(actor));
  const std::string id = IdIn(ParamsOf(call));
  const Record record = Existing(part, id);
  if (interface_id != LongPollInterfaceOf(record.interface_id, record.method_id))
    Refuse(part, id, " was started by another method");
  if (!record.ended()) Throw(StillRunning(part.actor.Name(), id));
  const Input outcome = part.histories.ReadOutcome(id);
  if (outcome.kind == Input::Kind::kError) return {DecodeError(outcome.value), false};
  if (outcome.value.empty()) return Done();
  IncomingMessage results(Payload::Own(CopyWords(std::string_view(outcome.value))),
                          ContextOf(actor).Origin());
  call.getResults().set(results.root());
  return Done();
}

Dispatched RunHasWorkflows(ActorBase& actor, uint16_t method_id, AnyCall call) {
  // As in workflows.capnp.
  enum Method : uint16_t { kList, kDescribe, kCancel, kCompensate, kRetryStuck, kFailStuck };
  ActorContext& context = ContextOf(actor);
  WorkflowPart& part = WorkflowPart::Of(context);
  const capnp::AnyStruct::Reader params = ParamsOf(call);
  switch (static_cast<Method>(method_id)) {
    case kList:
      ListWorkflows(part, params.as<Admin::ListWorkflowsParams>(),
                    call.getResults().initAs<Admin::ListWorkflowsResults>());
      break;
    case kDescribe:
      DescribeWorkflow(part, Existing(part, IdIn(params)),
                       params.as<Admin::DescribeWorkflowParams>(),
                       call.getResults().initAs<Admin::DescribeWorkflowResults>());
      break;
    case kCancel:
      Cancel(context, params.as<Admin::CancelWorkflowParams>());
      break;
    case kCompensate:
      ForceCompensation(context, IdIn(params));
      break;
    case kRetryStuck:
      call.getResults().initAs<Admin::RetryStuckWorkflowResults>().setWasStuck(
          RetryIfStuck(context, IdIn(params)));
      break;
    case kFailStuck:
      call.getResults().initAs<Admin::FailStuckWorkflowResults>().setWasStuck(
          FailIfStuck(context, IdIn(params)));
      break;
  }
  return Done();
}

}  // namespace troupe::workflows

std::optional<troupe::WorkflowStatus> troupe::StatusOfWorkflow(const ActorContext& context,
                                                               const std::string& id) {
  const auto record = workflows::WorkflowPart::Of(context).histories.Find(id);
  if (!record) return std::nullopt;
  return record->ending() ? WorkflowStatus::ENDING : record->status;
}

bool troupe::CancelWorkflow(ActorContext& context, const std::string& id) {
  workflows::WorkflowPart& part = workflows::PartToChange(context);
  auto record = part.histories.Find(id);
  if (!record || record->ended()) return record && record->status == WorkflowStatus::CANCELLED;
  part.Cancel(id, *record);
  return true;
}
