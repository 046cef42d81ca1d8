#include "troupe/compute/teams/team_service.h"

#include <algorithm>

#include "troupe/actors/worker/new_connections.h"
#include "troupe/compute/teams/local_team.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// A connection may arrive before this node knows of its team or epoch. It then waits this long.
constexpr absl::Duration kEarlyArrivalLimit = absl::Seconds(10);

// Returns how many connections may wait for a team that this node does not know yet. Their peers
// are not authenticated yet, so they get at most a quarter of the node's file descriptors.
// `files_max` is 0 on a simulated machine.
size_t EarlyArrivalsMax(const Machine& machine) {
  const uint64_t files = machine.figures().files_max;
  return files == 0 ? 1024 : std::min<uint64_t>(files / 4, 16384);
}

class TeamService final : public NodeService {
 public:
  TeamService(ComputeLoop& loop, const TeamFunctions& functions)
      : loop_(loop), functions_(functions), tasks_(loop.host.log(), "team task failed") {
    OnEpoch();
  }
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

  void OnArrival(BulkArrival arrival) override {
    if (Pass(arrival)) return;
    const std::string peer = arrival.peer;
    auto passed =
        loop_.host.timer().timeoutAfter(ToKj(kEarlyArrivalLimit), PassLater(kj::mv(arrival)));
    tasks_.add(early_.Run(peer, kj::mv(passed)).catch_([](kj::Exception&&) {}));
  }

  // Teams leave a node that drains after their next step. The node's drain limit ends the wait.
  kj::Promise<void> Drain() override { return AwaitRanksGone().AsPromise(); }

 private:
  struct Entry {
    LocalTeam* team;
    uint64_t version;  // Of the job. Zero if the list of jobs does not have the team.
  };

  Task<void> Follow(std::string name, uint64_t version) {
    LocalTeam team(loop_, functions_, tasks_, name, [this] { OnEpoch(); });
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
  void OnEpoch() {
    if (epoch_begins_.get() != nullptr) epoch_begins_->fulfill();
    auto next = kj::newPromiseAndFulfiller<void>();
    next_epoch_ = next.promise.fork();
    epoch_begins_ = kj::mv(next.fulfiller);
  }
  kj::Promise<void> PassLater(BulkArrival arrival) {
    return next_epoch_.addBranch().then([this, arrival = kj::mv(arrival)]() mutable {
      return Pass(arrival) ? kj::READY_NOW : PassLater(kj::mv(arrival));
    });
  }
  bool Pass(BulkArrival& arrival) {
    return std::ranges::any_of(teams_,
                               [&](auto& entry) { return entry.second.team->Take(arrival); });
  }

  ComputeLoop& loop_;
  const TeamFunctions& functions_;
  std::map<std::string, Entry> teams_;
  NewConnections early_{EarlyArrivalsMax(loop_.machine)};
  kj::ForkedPromise<void> next_epoch_ = nullptr;  // Resolves when an epoch of any team begins.
  kj::Own<kj::PromiseFulfiller<void>> epoch_begins_;
  Tasks tasks_;
};

}  // namespace

std::unique_ptr<NodeService> StartTeamService(ComputeLoop& loop, const TeamFunctions& functions) {
  return std::make_unique<TeamService>(loop, functions);
}

}  // namespace troupe
