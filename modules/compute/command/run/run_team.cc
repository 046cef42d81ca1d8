#include "run_team.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "run_program.h"
#include "run_team_report.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/compute/node/wakeup.h"
#include "troupe/compute/teams/team_state.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr char kRunTeamName[] = "run";
// The cluster tells the launcher when the team restarts or ends. So the launcher rarely asks, and
// leaves the cores to the ranks, unless it waits for the moment of a kill or for a recovery.
constexpr absl::Duration kStatusPause = absl::Seconds(1);
constexpr absl::Duration kStatusPauseBeforeKill = absl::Milliseconds(10);
constexpr absl::Duration kStatusPauseInRecovery = absl::Milliseconds(100);
constexpr absl::Duration kClusterCheckPause = absl::Milliseconds(250);
constexpr absl::Duration kSilenceToReport = absl::Seconds(4);  // Longer than any failover.
constexpr absl::Duration kNoticePause = absl::Milliseconds(50);
constexpr int kProbedTeams = 64;
// Of clusters in a row that have added no step to --save-dir.
constexpr int kLostClustersMax = 10;

// What outlasts a lost cluster.
struct RunProgress {
  absl::Time started;
  std::span<const PlannedKill> kills;  // Those still to come.
  int restarts = 0;
};

void RequireSameCode(const RunOptions& options) {
  if (!HasCodeChanged(options)) return;
  throw Failed(absl::StrCat("the ranks cannot start again, because the code of ", options.program,
                            " has changed during the run"));
}

// Runs the team in one cluster.
class TeamWatch {
 public:
  TeamWatch(const RunOptions& options, RunCluster& cluster, Console& console, RunProgress& progress)
      : options_(options), cluster_(cluster), console_(console), progress_(progress) {}

  // Resolves when the team has ended, or else with the reason why the cluster is lost.
  Task<std::optional<std::string>> Run(TeamOptions team) {
    auto news = WatchJobs(cluster_.client(), kLauncherWatcher,
                          [this](const std::vector<Job>&) { wakeup_.Wake(); });
    auto ending = Follow(std::move(team))
                      .AsPromise()
                      .exclusiveJoin(AwaitLoss())
                      .exclusiveJoin(ProbeShards())
                      .exclusiveJoin(StopOnNotice())
                      .exclusiveJoin(kj::mv(news));
    co_await ending;
    co_return loss_;
  }
  const TeamStatus& status() const { return report_.last(); }

 private:
  absl::Time Now() const { return host_.clock().Now(); }

  Task<void> Follow(TeamOptions team) {
    auto starting = team_.Start(std::move(team));
    auto started = co_await Settled(starting);
    // If deaths have made the call fail, the status shows whether the team runs.
    if (!started.ok() && cluster_.deaths() == 0) co_await Fail(kj::mv(started.error()));
    while (true) {
      // A failed call is simply retried. AwaitLoss() decides when to give up.
      const size_t deaths = cluster_.deaths();
      auto asking = team_.Status();
      auto answer = co_await Settled(asking);
      if (answer.ok() && !OnStatus(answer.value(), deaths)) co_return;
      auto sleep = wakeup_.Sleep(Pause());
      co_await sleep;
    }
  }

  absl::Duration Pause() const {
    if (!progress_.kills.empty()) return kStatusPauseBeforeKill;
    return report_.HasRecovered() ? kStatusPause : kStatusPauseInRecovery;
  }

  // Returns true while the team runs.
  bool OnStatus(const TeamStatus& status, size_t deaths) {
    answered_ = Now();
    if (status.state == TeamStatus::State::kUnknown) {
      loss_ = "it has forgotten the team";
      return false;
    }
    if (status.restarts > report_.last().restarts) RequireSameCode(options_);
    report_.OnStatus(status, deaths);
    if (status.state != TeamStatus::State::kRunning) return false;
    KillIfDue(status);
    return true;
  }

  // Carries out the next kill of a node that the user has asked for, if it is due and the cluster
  // has recovered from earlier deaths.
  void KillIfDue(const TeamStatus& status) {
    auto& kills = progress_.kills;
    if (kills.empty() || status.nodes.empty()) return;
    if (Now() - progress_.started < kills[0].after || status.saved_step < kills[0].saved_step)
      return;
    if (report_.HasRecovered() && cluster_.Kill(status.nodes.front())) kills = kills.subspan(1);
  }

  // In a large cluster, the team's shard may answer while most nodes are paused. Questions about
  // teams that do not exist reach the other shards.
  Task<void> ProbeShards() {
    for (int name = 0;;) {
      co_await host_.timer().afterDelay(ToKj(kStatusPause));
      auto asking = Team(cluster_.client(), absl::StrCat("probe-", name)).Status();
      auto answer = co_await Settled(asking);
      // Permissions may refuse the question, which is an answer, too.
      if (!answer.ok() && answer.error().getType() != kj::Exception::Type::FAILED) continue;
      probed_ = Now();
      name = (name + 1) % kProbedTeams;
    }
  }

  // Resolves only if the run has notice of its end, and the program saves no steps.
  Task<void> StopOnNotice() {
    for (bool has_asked = false;;) {
      co_await host_.timer().afterDelay(ToKj(kNoticePause));
      if (has_asked || !cluster_.has_notice() || options_.team.save_dir.empty()) continue;
      auto asking = team_.Status();
      auto status = co_await Settled(asking);
      if (!status.ok()) continue;
      if (!status.value().uses_checkpoints) co_return;
      auto stopping = team_.StopAfterNextStep();
      auto stopped = co_await Settled(stopping);
      has_asked = stopped.ok();
      if (has_asked) console_.Say("SIGTERM: the team stops after its next saved step");
    }
  }

  Task<void> AwaitLoss() {
    while (!loss_) {
      const absl::Time before = Now();
      co_await host_.timer().afterDelay(ToKj(kClusterCheckPause));
      // If the sleep took far too long, this process was suspended, as by Ctrl-Z. That time must
      // not count as time in which the cluster did not answer.
      if (Now() - before > 4 * kClusterCheckPause) {
        answered_ = probed_ = Now();
      } else if (auto why = cluster_.Check()) {
        loss_ = std::move(why);
      } else {
        OnSilence(Now() - std::min(answered_, probed_));
      }
    }
  }

  void OnSilence(absl::Duration silence) {
    const std::string limit = absl::FormatDuration(options_.silence_limit) + " (--silence-limit)";
    const bool silent = silence > kSilenceToReport;
    if (std::exchange(silent_, silent) != silent) {
      console_.Say(silent ? "the cluster does not answer; it counts as lost after " + limit
                          : "the cluster answers again");
    }
    if (silence > options_.silence_limit) loss_ = "it has not answered for " + limit;
  }

  const RunOptions& options_;
  RunCluster& cluster_;
  Console& console_;
  RunProgress& progress_;
  Host& host_ = ClientAccess(cluster_.client()).host();
  const Team team_{cluster_.client(), kRunTeamName};
  TeamReport report_{cluster_, console_};
  Wakeup wakeup_{host_.timer()};
  absl::Time answered_ = Now();
  absl::Time probed_ = Now();
  bool silent_ = false;
  std::optional<std::string> loss_;
};

void ReportFinish(absl::Time now, const RunOptions& options, const RunProgress& progress,
                  Console& console) {
  if (!progress.kills.empty()) console.Say("the team has finished before a planned kill");
  if (options.quiet) return;
  console.Say(absl::StrFormat("the team has finished after %.2f s and %d restart%s",
                              absl::ToDoubleSeconds(now - progress.started), progress.restarts,
                              progress.restarts == 1 ? "" : "s"));
}

}  // namespace

Task<TeamStatus> RunTeam(Host& host, const RunOptions& options, RunCluster& cluster,
                         Console& console) {
  RunProgress progress{absl::InfiniteFuture(), options.kills};
  const std::string& save_dir = options.team.save_dir;
  std::optional<uint64_t> newest_step;
  bool may_restart = options.team.restart_without_checkpoints;
  for (int losses = 1;; ++losses, ++progress.restarts) {
    auto starting = cluster.Start();
    TeamOptions team = co_await starting;
    team.restart_without_checkpoints = may_restart;
    progress.started = std::min(progress.started, host.clock().Now());
    TeamWatch watch(options, cluster, console, progress);
    auto running = watch.Run(std::move(team));
    const std::optional<std::string> loss = co_await running;
    TeamStatus status = watch.status();
    progress.restarts += status.restarts;
    if (status.state == TeamStatus::State::kFinished) {
      ReportFinish(host.clock().Now(), options, progress, console);
    }
    if (!loss || cluster.has_notice()) co_return status;
    if (!save_dir.empty() && status.saved_step > newest_step) {
      newest_step = status.saved_step;
      losses = 1;
    }
    const std::string text = "the cluster is lost, because " + *loss;
    may_restart |= status.uses_checkpoints;
    if (!may_restart) co_await Fail(absl::StrCat(text, cluster.LastDeath(), "\n", kWhyNoRestart));
    RequireSameCode(options);
    if (losses > std::min(kLostClustersMax, options.team.restarts_max)) {
      co_await Fail(text + cluster.LastDeath());
    }
    console.Say(
        absl::StrCat(text, "; all nodes start again, from ",
                     save_dir.empty() ? "the beginning (there is no --save-dir)" : save_dir));
  }
}

}  // namespace troupe
