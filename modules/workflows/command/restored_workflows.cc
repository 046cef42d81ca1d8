// Lets `troupe restore` say what the workflows of a backup will do.
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "module_commands.h"
#include "troupe/workflows/run/history.h"

namespace troupe {
namespace {

void CountOpenSteps(const workflows::Histories& histories, const std::string& id,
                    const workflows::Record& record, absl::Time now, WaitingWork& out) {
  using workflows::Input;
  using workflows::Step;
  std::set<uint32_t> answered;
  for (uint32_t number = 0; number < record.inputs; ++number) {
    const Input input = histories.ReadInput(id, number);
    if (input.kind == Input::Kind::kValue || input.kind == Input::Kind::kError)
      answered.insert(input.step);
  }
  std::set<uint32_t> noted;
  for (uint32_t number = 0; number < record.steps; ++number) {
    const Step step = histories.ReadStep(id, number);
    const bool is_open = step.outcome == Step::Outcome::OPEN && !answered.contains(number);
    out.timeouts += is_open && step.is_wait() && step.due <= absl::ToUnixNanos(now);
    out.open_requests += is_open && step.kind == Step::Kind::EFFECT;
    if (step.kind == Step::Kind::NOTE) {
      const auto kind = workflows::UndoOfNote(step).kind;
      using enum workflows::Undo::Kind;
      if (kind == kRequest || kind == kRequestOfAnswer) noted.insert(number);
    }
    if (step.kind == Step::Kind::WITHDRAW) noted.erase(step.link);
    if (step.kind == Step::Kind::COMMIT) noted.clear();
  }
  out.noted_requests += noted.size();
}

void CountWorkflows(Rows rows, absl::Time now, WaitingWork& out) {
  const workflows::Histories histories(rows);
  for (auto id = histories.IdAfter(""); id; id = histories.IdAfter(*id)) {
    const std::optional<workflows::Record> record = histories.Find(*id);
    if (!record || record->ended()) {
      ++out.ended_workflows;
      continue;
    }
    if (++out.open_workflows <= WaitingWork::kWorkflowsNamedMax) {
      out.workflow_names.push_back(absl::StrCat("\"", absl::Utf8SafeCEscape(*id), "\" (",
                                                kj::str(record->status).cStr(), ")"));
    }
    CountOpenSteps(histories, *id, *record, now, out);
  }
}

}  // namespace

void AddWorkflowsOfBackups(ModuleCommands& modules) {
  modules.work_readers[Workflows::kTable] = {CountWorkflows, MapPage::IsWellFormed};
}

}  // namespace troupe
