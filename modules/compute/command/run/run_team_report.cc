#include "run_team_report.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {

void TeamReport::OnStatus(const TeamStatus& status, size_t deaths) {
  saved_step_.OnStatus(status, deaths);
  if (status.state != TeamStatus::State::kFailed) ReportStart(status);
  if (!status.warning.empty() && status.warning != last_.warning) console_.Say(status.warning);
  if (status.has_rehearsed && !last_.has_rehearsed) console_.Say("the rehearsal has passed");
  if (status.state == TeamStatus::State::kRunning) ReportReplicas(status);
  last_ = status;
}

bool TeamReport::HasRecovered() const {
  return cluster_.roster().IsWhole() && saved_step_.HasAllReplicas(cluster_.deaths());
}

void TeamReport::ReportStart(const TeamStatus& status) {
  const auto& step = status.restored_step;
  if (status.restarts == last_.restarts && step == last_.restored_step &&
      status.restart_reason == last_.restart_reason) {
    return;
  }
  if (!status.restart_reason.empty()) console_.Say(status.restart_reason);
  if (status.restarts == 0) return;
  console_.Say(absl::StrCat("the team starts again from ",
                            step ? absl::StrCat("step ", *step) : "the beginning", " (restart ",
                            status.restarts, "); what it has printed since then appears again"));
  if (status.uses_mpi && status.uses_checkpoints && !status.uses_output && last_.restarts == 0) {
    console_.Say("the ranks use no output directory, so no file is set back");
  }
}

void TeamReport::ReportReplicas(const TeamStatus& status) {
  const size_t deaths = cluster_.deaths();
  if (deaths == deaths_recovered_ || !cluster_.roster().IsWhole()) return;
  const auto& step = status.saved_step;
  if (HasRecovered()) {
    deaths_recovered_ = deaths;
    console_.Say(absl::StrCat("the run has recovered: all actors",
                              step ? absl::StrCat(" and step ", *step) : "",
                              " have their replicas"));
  } else if (step && std::exchange(deaths_warned_, deaths) != deaths) {
    console_.Say(absl::StrCat("step ", *step, " may still lack a replica"));
  }
}

}  // namespace troupe
