#include "run_team.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "run_saved_step.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr char kRunTeamName[] = "run";
// The launcher asks for the team's status often while the team is young or a kill is planned, and
// less often later, so that it does not disturb a long run.
constexpr absl::Duration kStatusPauseMin = absl::Milliseconds(10);
constexpr absl::Duration kStatusPauseMax = absl::Milliseconds(100);

class TeamWatch {
 public:
  TeamWatch(Host& host, const RunOptions& options, RunCluster& cluster, Console& console)
      : host_(host), options_(options), cluster_(cluster), console_(console) {}

  Task<TeamStatus> Follow(std::vector<std::string> nodes_of_ranks) {
    TeamOptions team_options = options_.team;
    team_options.ranks = static_cast<int>(nodes_of_ranks.size());
    team_options.nodes = std::move(nodes_of_ranks);
    auto starting = team_.Start(std::move(team_options));
    co_await starting;
    started_ = answered_ = host_.clock().Now();
    while (true) {
      // A failed Status() call is simply repeated. FailWhenLost() decides when to give up.
      const size_t deaths = cluster_.deaths();
      auto asking = team_.Status();
      auto answer = co_await Settled(asking);
      if (answer.ok()) saved_step_.OnStatus(answer.value(), deaths);
      if (answer.ok() && OnStatus(answer.value())) co_return std::move(answer.value());
      const bool hurried = kills_ < options_.kills.size();
      co_await host_.timer().afterDelay(ToKj(
          hurried ? kStatusPauseMin : std::clamp(age() / 20, kStatusPauseMin, kStatusPauseMax)));
    }
  }

  Task<TeamStatus> FailWhenLost() {
    while (true) {
      const absl::Time before = host_.clock().Now();
      co_await host_.timer().afterDelay(ToKj(kStatusPauseMax));
      // If the sleep took far too long, this process was suspended, as by Ctrl-Z. That time must
      // not count as time in which the cluster did not answer.
      const absl::Time now = host_.clock().Now();
      if (now - before > 10 * kStatusPauseMax) answered_ = now;
      if (const auto why = cluster_.roster().WhyLost(now - answered_)) {
        co_await Fail(absl::StrCat("the cluster is lost, because ", *why, cluster_.LastDeath()));
      }
      if (console_.output.broken()) co_await Fail("cannot write to the standard output");
    }
  }

 private:
  absl::Duration age() const { return host_.clock().Now() - started_; }

  // Returns true if the team has finished. Throws if it has failed.
  bool OnStatus(const TeamStatus& status) {
    answered_ = host_.clock().Now();
    if (status.state == TeamStatus::State::kUnknown) {
      throw Failed(absl::StrCat("the cluster has forgotten the team", cluster_.LastDeath()));
    }
    if (status.state == TeamStatus::State::kFailed) {
      throw Failed(absl::StrCat("the team has failed: ", status.error, cluster_.LastDeath()));
    }
    if (status.restarts > std::exchange(restarts_, status.restarts)) ReportRestart(status);
    if (status.state == TeamStatus::State::kFinished) {
      ReportEnd();
      return true;
    }
    ReportCopies(status);
    KillIfDue(status);
    return false;
  }

  void ReportRestart(const TeamStatus& status) {
    // If a node has died, RunCluster has printed that already. So this prints only the other
    // reasons, such as a silent node or a broken link.
    if (std::exchange(deaths_at_restart_, cluster_.deaths()) == cluster_.deaths()) {
      console_.Say("the ranks were interrupted: " + status.restart_reason);
    }
    const auto& step = status.restored_step;
    console_.Say(absl::StrCat("the team starts again from ",
                              step ? absl::StrCat("step ", *step) : "the beginning", " (restart ",
                              status.restarts, ")"));
  }

  bool HasRecovered() const {
    return cluster_.roster().IsWhole() && saved_step_.HasAllCopies(cluster_.deaths());
  }

  void ReportCopies(const TeamStatus& status) {
    const size_t deaths = cluster_.deaths();
    if (deaths == deaths_recovered_ || !cluster_.roster().IsWhole()) return;
    const auto& step = status.saved_step;
    if (HasRecovered()) {
      deaths_recovered_ = deaths;
      console_.Say(absl::StrCat("the run has recovered: all actors",
                                step ? absl::StrCat(" and step ", *step) : "",
                                " have their copies"));
    } else if (step && std::exchange(deaths_warned_, deaths) != deaths) {
      console_.Say(absl::StrCat("step ", *step, " may still lack a copy"));
    }
  }

  void ReportEnd() {
    if (kills_ < options_.kills.size()) console_.Say("the team has finished before a planned kill");
    if (options_.quiet) return;
    console_.Say(absl::StrFormat("the team has finished after %.2f s and %d restart%s",
                                 absl::ToDoubleSeconds(age()), restarts_,
                                 restarts_ == 1 ? "" : "s"));
  }

  // Carries out the next kill of a node that the user has asked for, if it is due and the cluster
  // has recovered from earlier deaths.
  void KillIfDue(const TeamStatus& status) {
    if (kills_ == options_.kills.size() || status.nodes.empty()) return;
    const PlannedKill& kill = options_.kills[kills_];
    if (age() < kill.after || status.saved_step < kill.saved_step) return;
    if (HasRecovered() && cluster_.Kill(status.nodes.front())) ++kills_;
  }

  Host& host_;
  const RunOptions& options_;
  RunCluster& cluster_;
  Console& console_;
  const Team team_{cluster_.client(), kRunTeamName};
  absl::Time started_ = host_.clock().Now();
  absl::Time answered_ = started_;
  int restarts_ = 0;
  SavedStepWatch saved_step_;
  // Each of these three is the value of RunCluster::deaths() at the latest time that:
  // - the team restarted (deaths_at_restart_),
  // - "the run has recovered" was printed (deaths_recovered_),
  // - "may still lack a copy" was printed (deaths_warned_).
  size_t deaths_at_restart_ = 0;
  size_t deaths_recovered_ = 0;
  size_t deaths_warned_ = 0;
  size_t kills_ = 0;
};

}  // namespace

Task<TeamStatus> RunTeam(Host& host, const RunOptions& options, RunCluster& cluster,
                         Console& console) {
  auto starting = cluster.Start();
  std::vector<std::string> nodes_of_ranks = co_await starting;
  TeamWatch watch(host, options, cluster, console);
  auto ending =
      watch.Follow(std::move(nodes_of_ranks)).AsPromise().exclusiveJoin(watch.FailWhenLost());
  TeamStatus end = co_await ending;
  co_return end;
}

}  // namespace troupe
