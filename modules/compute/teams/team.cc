#include "troupe/compute/team.h"

#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "troupe/actors/client.h"
#include "troupe/compute/teams/team_codec.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// These functions take the name by value, so that their tasks may outlive the Team.

Task<void> StartTeam(Client& client, std::string name, TeamOptions options) {
  auto connected = client.Connected(absl::Seconds(30));
  co_await connected;
  TeamState wish;
  wish.id = client.host().RandomId();
  wish.secret = client.host().RandomId();
  wish.options = std::move(options);
  wish.candidates = TeamCandidates::Of(*client.map());
  if (wish.candidates.nodes.empty()) {
    co_await Fail("no node of the cluster can run ranks: the nodes must run a troupe::Program");
  }
  capnp::MallocMessageBuilder message;
  auto record = message.initRoot<compute::TeamRecord>();
  WriteTeam(wish, RecordFor::kActor, record);
  auto started = client.Get<compute::RankTeam>(name).Start(record.asReader());
  co_await started;
}

Task<TeamStatus> StatusOfTeam(Client& client, std::string name) {
  auto asked = client.Get<compute::RankTeam>(name).Status();
  auto answer = co_await asked;
  co_return ReadTeam(answer.getTeam()).Status();
}

Task<TeamStatus> WaitForTeam(Client& client, std::string name) {
  constexpr Backoff kAskAgain{absl::Milliseconds(2), absl::Milliseconds(100)};
  for (uint64_t asked = 0;; ++asked) {
    auto asking = StatusOfTeam(client, name);
    TeamStatus status = co_await asking;
    if (status.state == TeamStatus::State::kFinished) co_return status;
    if (status.state == TeamStatus::State::kUnknown) {
      co_await Fail(absl::StrCat("no team with the name ", name, " was started"));
    }
    if (status.state == TeamStatus::State::kFailed) {
      co_await Fail(absl::StrCat("team ", name, " has failed: ", status.error));
    }
    auto pause = client.timer().afterDelay(ToKj(kAskAgain.Doubled(asked)));
    co_await pause;
  }
}

}  // namespace

Task<void> Team::Start(TeamOptions options) const {
  return StartTeam(*client_, name_, std::move(options));
}
Task<TeamStatus> Team::Status() const { return StatusOfTeam(*client_, name_); }
Task<TeamStatus> Team::Wait() const { return WaitForTeam(*client_, name_); }
Task<void> Team::Cancel() const { return client_->Get<compute::RankTeam>(name_).Cancel(); }

}  // namespace troupe
