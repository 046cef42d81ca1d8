#include "troupe/workflows/run/timeline.h"

#include <deque>

#include "capnp/dynamic.h"
#include "troupe/actors/names/renamed.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/runtime/program_build.h"

namespace troupe::workflows {
namespace {

constexpr uint32_t kShownMax = 1000;  // Workflows, steps or signals in one answer.
constexpr size_t kShownTextBytesMax = 1000;

using OptionalTime = schema::Optional<schema::Time>;

void SetTime(schema::Time::Builder out, int64_t nanoseconds) {
  const absl::Time time = absl::FromUnixNanos(nanoseconds);
  const int64_t seconds = absl::ToUnixSeconds(time);
  out.setSeconds(seconds);
  out.setNanoseconds(
      static_cast<uint32_t>(absl::ToInt64Nanoseconds(time - absl::FromUnixSeconds(seconds))));
}

void SetTime(OptionalTime::Builder out, int64_t nanoseconds) {
  if (nanoseconds != kNever) SetTime(out.initSome(), nanoseconds);
}

std::string Cut(std::string text) { return text.substr(0, kShownTextBytesMax); }

void ShowInfo(WorkflowPart& part, const std::string& id, const Record& record,
              schema::WorkflowInfo::Builder out) {
  out.setId(id.c_str());
  if (const auto* method = part.actor.type().FindMethod(record.interface_id, record.method_id))
    out.setMethod(method->name.c_str());
  out.setStatus(record.status);
  out.setRun(record.NameOfRun().c_str());
  out.setEnding(record.ending());
  out.setDetail(record.detail.c_str());
  SetTime(out.initStarted(), record.started);
  if (record.ended()) {
    SetTime(out.initEnded(), record.due - absl::ToInt64Nanoseconds(part.kept));
    out.setUnreadSignals(record.signals);
  } else {
    SetTime(out.initDue(), record.due);
    out.setOnlySignals(record.only_signals && record.due == kNever);
    out.setCompensating(record.sections > 0);
  }
  out.setCancelRequested(record.cancelled || record.forced);
  out.setSteps(record.steps);
  out.setGeneration(record.generation);
  out.setFailedCompensations(record.failed_compensations);
  if (record.build != 0) out.setBuild(NameOfBuild(record.build).c_str());
  const auto answers = Markers(record.markers, {}).StoredAnswers();
  auto markers = out.initMarkers(static_cast<unsigned>(answers.size()));
  for (unsigned i = 0; const auto& [name, answer] : answers) {
    markers[i].setName(name.c_str());
    markers[i++].setAnswer(answer);
  }
}

// `outcome` is the input that has ended a call or an effect, or null.
void ShowStep(WorkflowPart& part, const Record& record, const Step& step, const Input* outcome,
              schema::WorkflowStep::Builder out) {
  using Kind = Step::Kind;
  const bool is_call =
      step.kind == Kind::CALL || step.kind == Kind::RESULT || step.kind == Kind::CANCEL_CHILD;
  out.setKind(step.kind);
  out.setName(step.name.c_str());
  SetTime(out.initBegan(), step.began);
  if (step.kind == Kind::EFFECT) out.setFailedAttempts(step.failures);
  if (step.failures > 0) out.setError(Cut(Words(DecodeError(step.value))).c_str());
  if (is_call && !step.value.empty()) {
    const OtherWorkflow other = OtherWorkflow::Decode(step.value);
    out.setActor(part.actor.self.worker.NameOf(other.actor).c_str());
    out.setWorkflow(other.id.c_str());
  }
  if (!is_call && !step.is_wait() && step.kind != Kind::EFFECT) {
    out.setOutcome(step.failures > 0 ? Step::Outcome::FAILED : Step::Outcome::DONE);
    SetTime(out.initEnded(), step.began);
  } else if (step.outcome != Step::Outcome::OPEN) {
    out.setOutcome(step.outcome);
    SetTime(out.initEnded(), recorded::Decode<int64_t>(step.value));
  } else if (outcome != nullptr) {
    // The cancellation of a child is done, whatever the child's outcome is.
    const bool failed = outcome->kind == Input::Kind::kError && step.kind != Kind::CANCEL_CHILD;
    out.setOutcome(failed ? Step::Outcome::FAILED : Step::Outcome::DONE);
    if (failed) out.setError(Cut(Words(DecodeError(outcome->value))).c_str());
    SetTime(out.initEnded(), outcome->at);
  } else if (record.ended()) {
    out.setOutcome(Step::Outcome::DROPPED);
  } else if (step.due != 0) {
    SetTime(out.initDue(), step.due);
  }
}

// A stored signal has the name that its method had when it arrived.
kj::Maybe<capnp::InterfaceSchema::Method> FindSignal(capnp::InterfaceSchema type,
                                                     const std::string& name) {
  for (const auto method : type.getMethods()) {
    const auto proto = method.getProto();
    if (proto.getName() == name.c_str() || FormerNames(proto.getAnnotations()).contains(name))
      return method;
  }
  for (const auto parent : type.getSuperclasses()) {
    KJ_IF_MAYBE (method, FindSignal(parent, name)) return *method;
  }
  return nullptr;
}

// Returns the parameters of a signal as text, or nothing if this program lacks its method.
std::string TextOfSignal(WorkflowPart& part, const Input& signal) {
  KJ_IF_MAYBE (method, FindSignal(part.actor.type().interface, signal.name)) {
    IncomingMessage message(Payload::Own(CopyWords(signal.signal_message())),
                            part.actor.origins.OfTurns());
    return Cut(
        TextWithoutSecrets(message.root().getAs<capnp::DynamicStruct>(method->getParamType())));
  }
  return "";
}

}  // namespace

void ListWorkflows(WorkflowPart& part, schema::HasWorkflows::ListWorkflowsParams::Reader params,
                   schema::HasWorkflows::ListWorkflowsResults::Builder out) {
  std::optional<Status> status;
  KJ_IF_MAYBE (named, capnp::Schema::from<Status>().findEnumerantByName(params.getStatus()))
    status = Status{named->getOrdinal()};
  Require((status && status != Status::ENDING) || params.getStatus().size() == 0,
          "status: expected running, stuck, completed, failed or cancelled");
  std::vector<std::string> ids;
  for (auto id = part.histories.IdAfter(params.getAfter().cStr(), status);
       id && ids.size() < std::min<size_t>(params.getLimit(), kShownMax);
       id = part.histories.IdAfter(*id, status))
    ids.push_back(*id);
  auto list = out.initWorkflows(static_cast<unsigned>(ids.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    ShowInfo(part, ids[i], part.histories.Find(ids[i]).value(), list[i]);
}

void DescribeWorkflow(WorkflowPart& part, const Record& record,
                      schema::HasWorkflows::DescribeWorkflowParams::Reader params,
                      schema::HasWorkflows::DescribeWorkflowResults::Builder out) {
  const std::string id = params.getId().cStr();
  const Histories& histories = part.histories;
  ShowInfo(part, id, record, out.initWorkflow());
  const uint32_t from = std::min(params.getFrom(), record.steps);
  const uint32_t count = std::min({record.steps - from, uint32_t{params.getLimit()}, kShownMax});

  std::map<uint32_t, Input> outcomes;  // By step.
  std::deque<uint32_t> signals;
  for (uint32_t number = 0; number < record.inputs; ++number) {
    using enum Input::Kind;
    Input input = histories.ReadInput(id, number);
    if (input.kind == kSignal || input.kind == kCancel) signals.push_back(number);
    if (signals.size() > kShownMax) signals.pop_front();
    if (input.kind == kValue) input.value.clear();
    if ((input.kind == kValue || input.kind == kError) && input.step - from < count)
      outcomes.emplace(input.step, std::move(input));
  }

  auto steps = out.initSteps(count);
  std::set<uint32_t> read;
  bool compensates = false;
  for (uint32_t number = 0; number < record.steps; ++number) {
    const Step step = histories.ReadStep(id, number);
    if (number - from < count) {
      const auto outcome = outcomes.find(number);
      auto shown = steps[number - from];
      ShowStep(part, record, step, outcome == outcomes.end() ? nullptr : &outcome->second, shown);
      shown.setNumber(number);
      shown.setCompensates(compensates);
    }
    if (step.kind == Step::Kind::RECEIVE) read.insert(step.link);
    compensates |= step.kind == Step::Kind::END;
  }

  auto shown = out.initSignals(static_cast<unsigned>(signals.size()));
  for (unsigned i = 0; i < shown.size(); ++i) {
    const Input input = histories.ReadInput(id, signals[i]);
    const bool is_signal = input.kind == Input::Kind::kSignal;
    shown[i].setName(input.name.c_str());
    SetTime(shown[i].initArrived(), input.at);
    shown[i].setRead(is_signal ? read.contains(signals[i]) : signals[i] < record.heard);
    if (is_signal && !shown[i].getRead()) shown[i].setValue(TextOfSignal(part, input).c_str());
  }
}

}  // namespace troupe::workflows
