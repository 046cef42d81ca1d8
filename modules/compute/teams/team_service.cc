#include "troupe/compute/teams/team_service.h"

#include <algorithm>

#include "troupe/compute/teams/local_team.h"

namespace troupe {
namespace {

class TeamService final : public NodeService {
 public:
  TeamService(ComputeLoop& loop, const TeamFunctions& functions)
      : loop_(loop), functions_(functions), tasks_(loop.host.log(), "team task failed") {}
  ~TeamService() noexcept override {}

  void OnMap() override {
    for (auto& [name, entry] : teams_) entry.team->OnMap();
  }

  void OnJobs(const std::vector<Job>& jobs) override {
    std::map<std::string, uint64_t> versions;
    for (const Job& job : jobs) {
      if (job.kind == Job::Kind::kTeam) versions[job.name] = job.version;
    }
    for (const auto& [name, version] : versions) {
      if (!teams_.contains(name)) tasks_.add(Follow(name, version));
    }
    for (auto& [name, entry] : teams_) {
      if (std::exchange(entry.version, versions[name]) != versions[name]) entry.team->AskActor();
    }
  }

  // Teams leave a node that drains after their next step. The node's drain limit ends the wait.
  kj::Promise<void> Drain() override { return AwaitRanksGone().AsPromise(); }

 private:
  struct Entry {
    LocalTeam* team;
    uint64_t version;  // Of the job. Zero if the list of jobs does not have the team.
  };

  Task<void> Follow(std::string name, uint64_t version) {
    LocalTeam team(loop_, functions_, tasks_, name);
    teams_[name] = {&team, version};
    KJ_DEFER(teams_.erase(name));
    auto running = team.Run();
    co_await running;
  }
  Task<void> AwaitRanksGone() {
    while (
        std::ranges::any_of(teams_, [](auto& entry) { return entry.second.team->has_ranks(); })) {
      co_await loop_.host.timer().afterDelay(10 * kj::MILLISECONDS);
    }
  }

  ComputeLoop& loop_;
  const TeamFunctions& functions_;
  std::map<std::string, Entry> teams_;
  Tasks tasks_;
};

}  // namespace

std::unique_ptr<NodeService> StartTeamService(ComputeLoop& loop, const TeamFunctions& functions) {
  return std::make_unique<TeamService>(loop, functions);
}

}  // namespace troupe
