#include "troupe/compute/team.h"

#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/teams/team_codec.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kTeamArgumentBytesMax = 64 << 10;
constexpr size_t kTeamPlaceBytesMax = 64 << 10;  // Of the paths, patterns and names in slots.

// These functions take the name by value, so that their tasks may outlive the Team.

Task<void> StartTeam(Client& client, std::string name, TeamOptions options) {
  auto connected = client.Connected(absl::Seconds(30));
  co_await connected;
  TeamState wish;
  wish.id = ClientAccess(client).host().RandomId();
  wish.secret = ClientAccess(client).host().RandomId();
  wish.options = std::move(options);
  wish.candidates = TeamCandidates::Of(*ClientAccess(client).map());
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
  while (true) {
    auto asked = client.Get<compute::RankTeam>(name).Status();
    auto answer = co_await Settled(asked);
    if (answer.ok()) co_return ReadTeam(answer.value().getTeam()).Status();
    // A failover may lose a large answer. To ask again does no harm.
    if (ErrorCodeOf(answer.error()) != ErrorCode::kResultGone)
      co_await Fail(kj::mv(answer.error()));
  }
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
    auto pause = ClientAccess(client).timer().afterDelay(ToKj(kAskAgain.Doubled(asked)));
    co_await pause;
  }
}

}  // namespace

absl::Status CheckTeamOptions(const TeamOptions& options) {
  const auto wrong = [](const auto&... words) {
    return absl::InvalidArgumentError(absl::StrCat(words...));
  };
  if (options.ranks < 1 || options.ranks > kRanksMax) {
    return wrong("a team must have 1 to ", kRanksMax, " ranks, but this one has ", options.ranks);
  }
  if (!options.nodes.empty() && std::ssize(options.nodes) != options.ranks) {
    return wrong("TeamOptions::nodes must name a node for each of the ", options.ranks,
                 " ranks, but has ", options.nodes.size(), " names");
  }
  if (options.function.size() > kKeyBytesMax) {
    return wrong("the name of a team's function may have ", kKeyBytesMax,
                 " bytes, but this one has ", options.function.size());
  }
  if (options.replicas != 0 && options.replicas != 2 && options.replicas != 3) {
    return wrong("TeamOptions::replicas must be 0, 2 or 3, but is ", options.replicas);
  }
  if (options.resume && options.save_dir.empty()) {
    return wrong("TeamOptions::resume needs a save_dir");
  }
  size_t bytes = 0;
  for (const auto& argument : options.arguments) bytes += argument.size() + 1;
  if (bytes > kTeamArgumentBytesMax) {
    return wrong("the arguments of a team may have ", kTeamArgumentBytesMax,
                 " bytes, but these have ", bytes, ": pass large data as a blob");
  }
  bytes = options.save_dir.size() + options.output_dir.size();
  for (const auto& pattern : options.may_differ) bytes += pattern.size() + 1;
  for (const TeamSlots& machine : options.slots) {
    if (machine.count < 1 || machine.nodes.empty()) {
      return wrong("each entry of TeamOptions::slots needs a node and a count of at least 1");
    }
    for (const auto& name : machine.nodes) bytes += name.size() + 1;
  }
  if (bytes > kTeamPlaceBytesMax) {
    return wrong("slots, may_differ, output_dir and save_dir may have ", kTeamPlaceBytesMax,
                 " bytes, but have ", bytes);
  }
  if (options.wait_limit < absl::Seconds(1) || options.restarts_max < 0) {
    return wrong(
        "TeamOptions::wait_limit must be at least 1s and restarts_max at least 0, but "
        "they are ",
        absl::FormatDuration(options.wait_limit), " and ", options.restarts_max);
  }
  return absl::OkStatus();
}

Task<void> Team::Start(TeamOptions options) const {
  return StartTeam(*client_, name_, std::move(options));
}
Task<TeamStatus> Team::Status() const { return StatusOfTeam(*client_, name_); }
Task<TeamStatus> Team::Wait() const { return WaitForTeam(*client_, name_); }
Task<void> Team::Cancel() const { return client_->Get<compute::RankTeam>(name_).Cancel(false); }
Task<void> Team::StopAfterNextStep() const {
  return client_->Get<compute::RankTeam>(name_).Cancel(true);
}

}  // namespace troupe
