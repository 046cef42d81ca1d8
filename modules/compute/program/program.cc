#include "troupe/compute/program.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/compute/bags/bag_actor.h"
#include "troupe/compute/blobs/files_actor.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/compute/program/compute_node.h"
#include "troupe/compute/teams/team_actor.h"
#include "troupe/reminders/reminders.h"
#include "troupe/rpc/status.h"
#include "troupe/state_map/state_map.h"
#include "troupe/watches/watches.h"

namespace troupe {

Program::Program() {
  registry_.With<Compute>(functions_);
  registry_.With<Reminders>();
  registry_.With<StateMaps>();
  registry_.With<Watches>();
  HostJobs(registry_);
  HostTeams(registry_);
  HostBags(registry_);
}

Program& Program::AddTeam(std::string name, RankCode code) {
  if (!code.function && code.command.empty()) {
    kj::throwFatalException(Failed(absl::StrCat("the team \"", name, "\" has nothing to run")));
  }
  if (std::ranges::count(functions_->teams, name, [](const auto& team) { return team.first; })) {
    kj::throwFatalException(
        Failed(absl::StrCat("the program has two team functions with the name \"", name, "\"")));
  }
  functions_->teams.emplace_back(std::move(name), std::move(code));
  return *this;
}

Program& Program::Files() {
  HostStoredFiles(registry_);
  return *this;
}

Program& Program::AddTasks(std::string name, TaskFunction function) {
  if (!functions_->tasks.emplace(name, std::move(function)).second) {
    kj::throwFatalException(
        Failed(absl::StrCat("the program has two task functions with the name \"", name, "\"")));
  }
  return *this;
}

}  // namespace troupe
