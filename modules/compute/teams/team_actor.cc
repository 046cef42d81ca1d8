#include "troupe/compute/teams/team_actor.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/compute/teams/team_codec.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

class TeamActor final : public compute::RankTeam::Actor {
  Task<void> Start(compute::TeamRecord::Reader in) override {
    if (team_.running()) {
      co_await Fail(absl::StrCat("team ", name(),
                                 " is still running: wait for it, cancel it, or use another name"));
    }
    if (name().find('\0') != std::string::npos) co_await Fail("the name of a team has a zero byte");
    TeamState wish = ReadTeam(in);
    if (wish.id.IsZero() || wish.id == team_.id) co_await Fail("a new team needs a new id");
    auto team = TeamState::Start(wish.id, std::move(wish.options), std::move(wish.candidates),
                                 context().Now());
    if (!team.ok()) co_await Fail(std::string(team.status().message()));
    team_ = *std::move(team);
    team_.secret = wish.secret;
    TellNodes();
  }
  Task<void> Sync(compute::NodeNews::Reader news,
                  compute::RankTeam::SyncResults::Builder out) override {
    if (team_.Apply(ReadNews(news), context().Now())) TellNodes();
    WriteTeam(team_, RecordFor::kNode, out.initTeam());
    co_return;
  }
  Task<void> Status(compute::RankTeam::StatusResults::Builder out) override {
    WriteTeam(team_, RecordFor::kClient, out.initTeam());
    co_return;
  }
  Task<void> Cancel(bool after_next_step) override {
    if (!team_.running()) co_return;
    after_next_step ? team_.StopAfterNextStep() : team_.Fail("it was cancelled");
    TellNodes();
  }

  std::string name() { return std::string(context().key()); }
  void TellNodes() {
    if (team_.running()) return TouchJob(context(), Job::Kind::kTeam, name());
    CloseJob(context(), Job::Kind::kTeam, name());
  }
  void Save(compute::TeamRecord::Builder out) const override {
    WriteTeam(team_, RecordFor::kActor, out);
  }
  void Load(compute::TeamRecord::Reader in) override { team_ = ReadTeam(in); }

  TeamState team_;
};

}  // namespace

void HostTeams(Registry& registry) { registry.Host<TeamActor>(); }

}  // namespace troupe
