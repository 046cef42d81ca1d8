// What the methods of an actor do with its workflows: start, signal, cancel and show them.
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/values.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/module_context.h"
#include "troupe/workflows/run/checksums.h"
#include "troupe/workflows/run/workflow_part.h"

namespace troupe::workflows {
namespace {

constexpr char kCalled[] = "a function for workflows";
constexpr size_t kListedMax = 1000;

WorkflowPart& PartOf(ActorContext& context) {
  return static_cast<WorkflowPart&>(ModuleContext::Of(context).Access(kCalled).Part(
      Workflows::kTable, "troupe::Workflows", kCalled));
}

WorkflowPart& PartToChange(ActorContext& context) {
  WorkflowPart& part = PartOf(context);
  part.actor.Require(ActorAccess::Turn::kChanging, kCalled);
  part.histories.RequireRoom();
  return part;
}

[[noreturn]] void Refuse(WorkflowPart& part, const std::string& id, const std::string& why) {
  Throw(
      Failed(absl::StrCat("workflow \"", absl::Utf8SafeCEscape(id.substr(0, kWorkflowNameBytesMax)),
                          "\" of ", part.actor.Name(), why)));
}

Record Existing(WorkflowPart& part, const std::string& id) {
  auto record = part.histories.Find(id);
  if (!record) Refuse(part, id, " was never started, or has ended long ago");
  return *std::move(record);
}

Record UnderWay(WorkflowPart& part, const std::string& id) {
  Record record = Existing(part, id);
  if (record.ended()) Refuse(part, id, " has ended already");
  return record;
}

std::string SayTime(int64_t nanoseconds) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixNanos(nanoseconds),
                          absl::UTCTimeZone());
}

void Show(WorkflowPart& part, const std::string& id, const Record& record,
          schema::WorkflowInfo::Builder out) {
  out.setId(id.c_str());
  if (const auto* method = part.actor.type().FindMethod(record.interface_id, record.method_id))
    out.setMethod(method->name.c_str());
  out.setStatus(record.status);
  out.setDetail(record.detail.c_str());
  out.setStarted(SayTime(record.started).c_str());
}

}  // namespace

void Start(ActorContext& context, const std::string& id, uint64_t interface_id, uint16_t method_id,
           capnp::AnyStruct::Reader params) {
  WorkflowPart& part = PartToChange(context);
  if (id.empty() || id.size() > kWorkflowNameBytesMax || id.find('\0') != id.npos)
    Refuse(part, id,
           absl::StrCat(": expected an id of 1 to ", kWorkflowNameBytesMax, " bytes of text"));
  const uint64_t checksum = ChecksumOfCall({}, interface_id, method_id, params);
  if (const auto known = part.histories.Find(id)) {
    if (known->checksum == checksum) return;
    Refuse(part, id, " was started before with other arguments: choose another id");
  }
  OutgoingMessage message;
  message.root().setAs<capnp::AnyStruct>(params);
  // A history may stay for years, so it keeps no token.
  const CallMetadata starter = context.Metadata().With(kAuthorization, "").With(kDirectCaller, "");
  const Input start{
      {Input::Kind::kStart}, std::string(message.Borrow().bytes()), EncodeEntries(starter)};
  if (start.value.size() > kWorkflowValueBytesMax)
    Throw(TooLarge("its parameters", start.value.size()));
  const RecordHead head{.run = part.actor.self.host.RandomId(),
                        .interface_id = interface_id,
                        .checksum = checksum,
                        .started = absl::ToUnixNanos(part.actor.WallNow()),
                        .method_id = method_id};
  part.Add(id, {head}, start);
}

void Signal(ActorContext& context, const std::string& id, std::string_view signal,
            std::string value) {
  WorkflowPart& part = PartToChange(context);
  const Record record = UnderWay(part, id);
  const size_t bytes = signal.size() + value.size();
  if (bytes > kWorkflowValueBytesMax) Throw(TooLarge("a signal", bytes));
  // Signals come from outside, and must leave the workflow room to end.
  if (record.inputs >= kWorkflowStepsMax || record.bytes + bytes > kWorkflowBytesMax * 3 / 4)
    Refuse(part, id, " has no room for more signals");
  part.Add(id, record, {{Input::Kind::kSignal}, std::move(value), std::string(signal)});
}

void Cancel(ActorContext& context, const std::string& id) {
  WorkflowPart& part = PartToChange(context);
  Record record = UnderWay(part, id);
  if (record.status == Status::STUCK)
    Refuse(part, id, " is stuck, so it cannot compensate: correct its code, or terminate it");
  if (!std::exchange(record.cancelled, true)) part.Add(id, record, {{Input::Kind::kCancel}});
}

void Terminate(ActorContext& context, const std::string& id) {
  WorkflowPart& part = PartToChange(context);
  Record record = UnderWay(part, id);
  record.status = Status::CANCELLED;
  record.detail = "terminated, without compensations; before that: " + record.detail;
  record.due = absl::ToUnixNanos(part.actor.WallNow() + part.kept);
  part.histories.Write(id, record);
  part.Review(id);
}

void List(ActorContext& context, const std::string& after, size_t limit,
          Admin::ListWorkflowsResults::Builder out) {
  WorkflowPart& part = PartOf(context);
  std::vector<std::string> ids;
  for (auto id = part.histories.IdAfter(after); id && ids.size() < std::min(limit, kListedMax);
       id = part.histories.IdAfter(*id))
    ids.push_back(*id);
  auto list = out.initWorkflows(static_cast<unsigned>(ids.size()));
  for (unsigned i = 0; i < list.size(); ++i) Show(part, ids[i], Existing(part, ids[i]), list[i]);
}

void Describe(ActorContext& context, const std::string& id,
              Admin::DescribeWorkflowResults::Builder out) {
  WorkflowPart& part = PartOf(context);
  const Record record = Existing(part, id);
  Show(part, id, record, out.initWorkflow());
  std::vector<std::string> lines;
  for (uint32_t i = 0; i < record.steps; ++i) {
    const Step step = part.histories.ReadStep(id, i);
    lines.push_back(absl::StrCat(SayTime(step.began), " ", Describe(step)));
  }
  for (uint32_t i = 0; i < record.inputs; ++i) {
    using enum Input::Kind;
    const Input input = part.histories.ReadInput(id, i);
    if (input.kind == kValue) lines.at(input.step) += ": done";
    if (input.kind == kError) lines.at(input.step) += ": " + Words(DecodeError(input.value));
    if (input.kind == kSignal) lines.push_back("has got the signal \"" + input.name + "\"");
    if (input.kind == kCancel) lines.push_back("has got a cancellation");
  }
  plain::List<plain::Bytes>::Write(lines, out.initSteps(Room(lines)));
}

}  // namespace troupe::workflows
