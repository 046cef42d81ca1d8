#include "troupe/workflows/run/timeline.h"

#include <deque>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/program_build.h"
#include "troupe/workflows/run/dead_compensation.h"
#include "troupe/workflows/run/shown_values.h"

namespace troupe::workflows {
namespace {

constexpr uint32_t kShownMax = 1000;  // Workflows, steps or signals in one answer.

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

// A request that an operator has retried with success no longer counts as failed. Otherwise
// somebody might refund again by hand.
void ShowFailure(const Histories& histories, const std::string& id, const Record& record,
                 std::string detail, schema::WorkflowInfo::Builder out) {
  size_t failed = record.failed_compensations;
  if (failed > 0) {
    for (const std::string& resend : CompletedResends(histories, id, record)) {
      absl::StrAppend(&detail, "; a retry has succeeded since, as workflow ", QuotedJson(resend));
      if (--failed == 0) break;
    }
  }
  out.setDetail(detail.c_str());
  out.setFailedCompensations(static_cast<uint16_t>(failed));
}

void ShowInfo(WorkflowPart& part, const std::string& id, const Record& record, std::string detail,
              schema::WorkflowInfo::Builder out) {
  out.setId(id.c_str());
  if (const auto* method = part.actor.type().FindMethod(record.interface_id, record.method_id))
    out.setMethod(method->name.c_str());
  out.setStatus(record.status);
  out.setRun(record.NameOfRun().c_str());
  out.setEnding(record.ending());
  out.setFailing(record.failing);
  ShowFailure(part.histories, id, record, std::move(detail), out);
  SetTime(out.initStarted(), record.started);
  if (record.ended()) {
    SetTime(out.initEnded(), absl::ToUnixNanos(part.EndOf(id, record)));
    out.setUnreadSignals(record.signals);
  } else {
    SetTime(out.initDue(), record.due);
    out.setOnlySignals(record.only_signals && record.due == kNever);
    out.setCompensating(record.sections > 0);
  }
  out.setCancelRequested(record.cancelled || record.forced);
  out.setSteps(record.steps);
  out.setGeneration(record.generation);
  if (record.build != 0) out.setBuild(NameOfBuild(record.build).c_str());
  const auto answers = Markers(record.markers, {}).StoredAnswers();
  auto markers = out.initMarkers(static_cast<unsigned>(answers.size()));
  for (unsigned i = 0; const auto& [name, answer] : answers) {
    markers[i].setName(name.c_str());
    markers[i++].setAnswer(answer);
  }
}

void ShowValues(const ShownValues::OfStep& values, schema::WorkflowStep::Builder out) {
  out.setRequest(values.request.c_str());
  out.setArguments(values.arguments.c_str());
  out.setStatus(values.status);
  out.setAnswer(values.answer.c_str());
}

void ShowStep(WorkflowPart& part, const Record& record, ShownValues& values, uint32_t number,
              schema::WorkflowStep::Builder out) {
  using Kind = Step::Kind;
  const Step& step = values.steps()[number];
  const Input* const outcome = values.OutcomeOf(number);
  ShowValues(values.Show(number), out);
  out.setNumber(number);
  const bool is_call =
      step.kind == Kind::CALL || step.kind == Kind::RESULT || step.kind == Kind::CANCEL_CHILD;
  out.setKind(step.kind);
  out.setName(values.Prose(step.name).c_str());
  SetTime(out.initBegan(), step.began);
  if (step.kind == Kind::EFFECT) out.setFailedAttempts(step.failures);
  if (step.failures > 0) out.setError(values.Prose(Words(DecodeError(step.value))).c_str());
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
    // A compensation that finds nothing to undo is done, too. It has no value.
    const bool refused = out.getStatus() >= 400 && !outcome->value.empty();
    out.setOutcome(failed    ? Step::Outcome::FAILED
                   : refused ? Step::Outcome::REFUSED
                             : Step::Outcome::DONE);
    if (failed) out.setError(values.Prose(Words(DecodeError(outcome->value))).c_str());
    SetTime(out.initEnded(), outcome->at);
  } else if (record.ended()) {
    out.setOutcome(Step::Outcome::DROPPED);
  } else if (step.due != 0) {
    SetTime(out.initDue(), step.due);
  }
}

std::optional<Status> StatusNamed(capnp::Text::Reader name) {
  if (name.size() == 0) return std::nullopt;
  if (name == "failing") return kFailing;
  Status status = Status::ENDING;
  KJ_IF_MAYBE (named, capnp::Schema::from<Status>().findEnumerantByName(name))
    status = Status{named->getOrdinal()};
  Require(status != Status::ENDING,
          "status: expected running, failing, stuck, completed, failed or cancelled");
  return status;
}

std::vector<std::string> ListIds(const Histories& histories,
                                 schema::HasWorkflows::ListWorkflowsParams::Reader params) {
  const std::optional<Status> status = StatusNamed(params.getStatus());
  const std::string after = params.getAfter().cStr(), wanted = params.getId().cStr();
  const size_t limit = std::min<size_t>(params.getLimit(), kShownMax);
  std::vector<std::string> ids;
  if (wanted.empty()) {
    for (auto id = histories.IdAfter(after, status); id && ids.size() < limit;
         id = histories.IdAfter(*id, status))
      ids.push_back(*id);
  } else if (const auto record = histories.Find(wanted); record && wanted > after && limit > 0) {
    if (!status || record->status == status || (record->failing && status == kFailing))
      ids.push_back(wanted);
  }
  return ids;
}

}  // namespace

void ListWorkflows(WorkflowPart& part, schema::HasWorkflows::ListWorkflowsParams::Reader params,
                   schema::HasWorkflows::ListWorkflowsResults::Builder out) {
  const std::vector<std::string> ids = ListIds(part.histories, params);
  auto list = out.initWorkflows(static_cast<unsigned>(ids.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    const Record record = part.histories.Find(ids[i]).value();
    ShowInfo(part, ids[i], record, CutText(record.detail, kFailureTextBytesMax), list[i]);
  }
}

void DescribeWorkflow(WorkflowPart& part, const Record& record,
                      schema::HasWorkflows::DescribeWorkflowParams::Reader params,
                      schema::HasWorkflows::DescribeWorkflowResults::Builder out) {
  const std::string id = params.getId().cStr();
  ShownValues values(part, id, record);
  ShowInfo(part, id, record, values.Prose(record.detail, kFailureTextBytesMax), out.initWorkflow());
  out.setArguments(values.Arguments().c_str());
  out.setResult(values.Result().c_str());

  const uint32_t from = std::min(params.getFrom(), record.steps);
  const uint32_t count = std::min({record.steps - from, uint32_t{params.getLimit()}, kShownMax});
  auto steps = out.initSteps(count);
  std::set<uint32_t> read;
  bool compensates = false;
  for (uint32_t number = 0; number < record.steps; ++number) {
    const Step& step = values.steps()[number];
    if (number - from < count) {
      ShowStep(part, record, values, number, steps[number - from]);
      steps[number - from].setCompensates(compensates);
    }
    if (step.kind == Step::Kind::RECEIVE) read.insert(step.link);
    compensates |= step.kind == Step::Kind::END;
  }

  std::deque<uint32_t> signals;
  for (uint32_t number = 0; number < record.inputs; ++number) {
    const Input::Kind kind = values.inputs()[number].kind;
    if (kind == Input::Kind::kSignal || kind == Input::Kind::kCancel) signals.push_back(number);
    if (signals.size() > kShownMax) signals.pop_front();
  }
  auto shown = out.initSignals(static_cast<unsigned>(signals.size()));
  for (unsigned i = 0; i < shown.size(); ++i) {
    const Input& input = values.inputs()[signals[i]];
    const bool is_signal = input.kind == Input::Kind::kSignal;
    shown[i].setName(input.name.c_str());
    SetTime(shown[i].initArrived(), input.at);
    shown[i].setRead(is_signal ? read.contains(signals[i]) : signals[i] < record.heard);
    if (is_signal) shown[i].setValue(values.Signal(input).c_str());
  }
}

}  // namespace troupe::workflows
