#include "troupe/compute/teams/local_team.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "capnp/message.h"
#include "troupe/compute/teams/team_codec.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/usable_cores.h"

namespace troupe {
namespace {

// The node polls the team's actor this often, in case a notification was lost.
constexpr absl::Duration kAskTeamEvery = absl::Seconds(2);
constexpr absl::Duration kAskTeamAgain = absl::Milliseconds(100);  // After a call that failed.
constexpr absl::Duration kTeamActorSilence = absl::Seconds(5);     // Longer than any failover.
// If no node has a saved part, one with a replica may come back. A team without a save_dir waits
// for that, but only for a tenth of its age, which is the work at stake.
constexpr absl::Duration kWaitForLostPartMax = absl::Seconds(20);
// How long a node waits after the loss of its PMI server before it asks for a restart of the team.
// The usual cause is a dead node. Until the cluster map shows that death, a restart would put ranks
// on the dead node again. The map can take some hundred milliseconds, and ends the wait at once.
// The wait grows only while epochs are short.
constexpr absl::Duration kShortEpoch = absl::Seconds(30);
constexpr Backoff kWaitForMap{absl::Milliseconds(500), absl::Seconds(2)};
// After a node has reported the checkpoint data of its ranks, it polls the team's actor with these
// pauses until the checkpoint is complete. Polling is cheaper than a notification through the Jobs
// actor, which would make all nodes read the list of all jobs.
constexpr Backoff kAskIfSaved{absl::Milliseconds(1), absl::Milliseconds(100)};
// A node takes this long to answer a fault, so that it learns of the deaths of its own ranks first.
// Often all ranks exit with an error, and only rank 0 says why. It gets this time, too.
constexpr absl::Duration kTimeToAnswerFault = absl::Milliseconds(300);
// With more ranks, the node's own threads may get too little time to answer heartbeats.
constexpr size_t kRanksPerCoreAdvised = 32;
// Checkpoint blobs expire if nobody reads them for this long. That cleans up blobs whose node has
// died before it could erase them.
constexpr absl::Duration kKeepParts = absl::Hours(7 * 24);

}  // namespace

// This node's ranks in one epoch, that is, one run of the team between restarts. Events of the
// ranks are dropped once this object is gone.
class LocalTeam::Epoch final : public RankEvents {
 public:
  explicit Epoch(LocalTeam& team) : team_(team) {}

  void OnUsesMpi() override { team_.news_.uses_mpi = true; }
  void OnAbsent(std::string why) override { team_.news_.absence = std::move(why); }
  void OnUsesCheckpoints() override {
    if (team_.team_->uses_checkpoints || std::exchange(team_.news_.uses_checkpoints, true)) return;
    team_.AskActor();
  }
  void OnUsesOutput() override { team_.news_.uses_output = true; }
  void OnFence(uint32_t rank, std::string bytes) override {
    fencing_rank = rank;
    team_.news_.fence = std::move(bytes);
    team_.fence_began_ = team_.loop_.host.clock().Now();
    team_.AskActor();
  }
  void OnRehearses(uint32_t rank, std::string sums) override {
    team_.news_.rehearsed[rank] = std::move(sums);
    if (team_.news_.rehearsed.size() == ranks.size()) team_.AskActor();
  }
  void OnMayHaveStoppedEarly() override { team_.news_.may_have_stopped_early = true; }
  void OnSave(uint32_t rank, uint64_t step, SharedBytes bytes) override {
    const uint64_t origin = team_.team_->origin();
    team_.tasks_.add(team_.Store(rank, {step, {}, origin}, std::move(bytes)));
  }
  void OnFinished(uint32_t rank, std::string result, int exit_code) override {
    team_.news_.exit_code = std::max(team_.news_.exit_code, exit_code);
    team_.news_.results[rank] = std::move(result);
    if (++finished_ == ranks.size()) team_.AskActor();
  }
  void OnPartMissing(std::string why) override {
    const TeamState& team = *team_.team_;
    const auto patience = std::min((team.epoch_began - team.began) / 10, kWaitForLostPartMax);
    if (team.options.save_dir.empty() && age() < patience) {
      return team_.Warn(why + "; the team waits a little for a node with a replica to come back");
    }
    team_.news_.step_is_lost = true;
    OnKilled(std::move(why));
  }
  void OnBroken(std::string why) override { team_.Interrupt(std::move(why), Delay()); }
  // Other nodes may lose their PMI server, and report them after Delay(). Report after half that
  // time, so that the team's actor hears of the real cause first.
  void OnInterrupted(std::string why) override { team_.Interrupt(std::move(why), Delay() / 2); }
  void OnKilled(std::string why) override { team_.Interrupt(std::move(why), absl::ZeroDuration()); }
  void OnCrashed(uint32_t rank, std::string why, int exit_code) override {
    team_.news_.crashed_rank = rank;
    team_.news_.exit_code = exit_code;
    OnKilled(std::move(why));
  }
  void OnFault(RankFault fault) override {
    if (team_.news_.fault) return;
    team_.news_.fault = std::move(fault);
    team_.AskActor();
  }
  void OnFailed(std::string why, int exit_code) override { team_.Fail(std::move(why), exit_code); }

  std::map<uint32_t, RankThread> ranks;
  uint32_t fencing_rank = 0;
  bool has_notice = false;  // True once they were told to save soon.

 private:
  absl::Duration age() const { return team_.loop_.host.clock().Now() - began_; }
  absl::Duration Delay() const {
    return kWaitForMap.Doubled(age() < kShortEpoch ? team_.team_->setbacks : 0);
  }

  LocalTeam& team_;
  const absl::Time began_ = team_.loop_.host.clock().Now();
  size_t finished_ = 0;
};

LocalTeam::LocalTeam(ComputeLoop& loop, const TeamFunctions& functions, kj::TaskSet& erasures,
                     std::string name)
    : loop_(loop),
      functions_(functions),
      erasures_(erasures),
      name_(std::move(name)),
      wakeup_(loop.host.timer()),
      tasks_(loop.host.log(), "team task failed") {}

LocalTeam::~LocalTeam() = default;

Task<void> LocalTeam::Run() {
  const auto actor = loop_.client.Get<compute::RankTeam>(name_, {.deadline = kAskTeamEvery});
  Clock& clock = loop_.host.clock();
  for (absl::Time answered = clock.Now();;) {
    const NodeNews news = NewsToSend();
    capnp::MallocMessageBuilder message;
    WriteNews(news, message.initRoot<compute::NodeNews>());
    asked_ = false;
    auto asking = actor.Sync(message.getRoot<compute::NodeNews>().asReader());
    auto answer = co_await Settled(asking);
    absl::Duration pause = kAskTeamAgain;
    if (answer.ok()) {
      answered = clock.Now();
      OnSent(news);
      OnTeam(ReadTeam(answer.value().getTeam()));
      if (!team_->running() && !asked_ && storing_ == 0) co_return;
      pause = NextPause();
    } else if (clock.Now() - answered > kTeamActorSilence) {
      answered = absl::InfiniteFuture();
      loop_.host.log().Warning("the team can neither save nor start again until its actor answers",
                               {{"team", name_}, {"reason", Words(answer.error())}});
    }
    auto sleep = wakeup_.Sleep(pause);
    co_await sleep;
  }
}

NodeNews LocalTeam::NewsToSend() const {
  NodeNews news = news_;
  if (loop_.host.clock().Now() < report_at_) news.interruption.clear();
  news.node = loop_.boot;
  news.is_well = loop_.host.clock().Now() >= well_at_ && news_.interruption.empty();
  // The ranks may have to go on from the step that they have saved last.
  if (storing_ > 0 && (news.may_have_stopped_early || team_->has_notice)) news.results.clear();
  const bool may_restart = !news.interruption.empty() || !news.parts.empty() || news.node_leaves ||
                           news.is_well || news.may_have_stopped_early;
  if (may_restart && loop_.map->version > team_->candidates.map_version) {
    news.candidates = TeamCandidates::Of(*loop_.map);
  }
  return news;
}

void LocalTeam::OnSent(const NodeNews& news) {
  for (const auto& [rank, text] : news.results) news_.results.erase(rank);
  if (news.done) news_.done.reset();
  if (news.warning == news_.warning) news_.warning.clear();
}

absl::Duration LocalTeam::NextPause() {
  if (!news_.interruption.empty()) return report_at_ - loop_.host.clock().Now();
  const absl::Time now = loop_.host.clock().Now();
  if (team_->fault) return std::clamp(well_at_ - now, kAskTeamAgain, kTimeToAnswerFault);
  // Other machines may need hours to reach the fence of MPI_Finalize().
  if (news_.fence)
    return std::clamp((now - fence_began_) / 8, absl::Milliseconds(1), kAskIfSaved.max);
  if (has_all_parts()) return kAskIfSaved.Doubled(asked_if_saved_++);
  return epoch_ != nullptr && team_->saved_awaits_disk ? kAskIfSaved.max : kAskTeamEvery;
}

bool LocalTeam::has_all_parts() const {
  return epoch_ != nullptr && news_.parts.size() == epoch_->ranks.size();
}

void LocalTeam::AskActor() {
  asked_ = true;
  wakeup_.Wake();
}

void LocalTeam::OnTeam(TeamState team) {
  const auto before = std::exchange(team_, std::make_shared<TeamState>(std::move(team)));
  const bool has_opened = before->phase == TeamPhase::kOpening && team_->phase != before->phase;
  if (team_->id != before->id || has_opened || team_->epoch != before->epoch || !team_->running()) {
    epoch_ = nullptr;
    news_ = {};
    news_.team = team_->id;
    news_.epoch = team_->epoch;
    report_at_ = absl::InfinitePast();
    well_at_ = absl::InfiniteFuture();
    warned_.clear();
    if (team_->running() && team_->phase == TeamPhase::kComputing) {
      KJ_IF_MAYBE (e, kj::runCatchingExceptions([this] { StartRanks(); })) {
        Fail(absl::StrCat("node ", loop_.node, " cannot start its ranks: ", Words(*e)));
      }
    }
    OnMap();
  } else if (team_->saved_step() != before->saved_step()) {
    news_.parts.clear();
    if (epoch_ != nullptr) {
      for (auto& [rank, thread] : epoch_->ranks) thread.OnStepSaved(*team_->saved_step());
    }
  }
  if (team_->fault) well_at_ = std::min(well_at_, loop_.host.clock().Now() + kTimeToAnswerFault);
  if (epoch_ != nullptr && news_.uses_mpi && !team_->absence.empty()) Fail(team_->absence);
  if (epoch_ != nullptr) TellRanks();
  EraseOldParts();
  if (disk_is_busy_ || news_.done || !news_.failure.empty()) return;
  if (auto chore = team_->ChoreOf(loop_.boot)) tasks_.add(DoChore(*std::move(chore)));
}

void LocalTeam::TellRanks() {
  if (team_->has_notice && !std::exchange(epoch_->has_notice, true)) {
    for (auto& [rank, thread] : epoch_->ranks) thread.OnNotice();
  }
  if (!news_.fence || team_->fence.done == news_.fences_seen) return;
  news_.fence.reset();
  ++news_.fences_seen;
  epoch_->ranks.at(epoch_->fencing_rank).OnFenced(team_->fence.result);
  AskActor();
}

void LocalTeam::StartRanks() {
  if (std::ranges::count(team_->nodes, loop_.boot, &TeamNode::boot) == 0) return;
  const std::string& wanted = team_->options.function;
  const auto function = std::ranges::find_if(
      functions_, [&](const auto& entry) { return wanted.empty() || entry.first == wanted; });
  if (function == functions_.end()) {
    const auto name = [](std::string* out, const auto& entry) { *out += entry.first; };
    return Fail(absl::StrCat(
        "the program of node ", loop_.node, " has no team function \"", wanted,
        "\"; it has: ", functions_.empty() ? "none" : absl::StrJoin(functions_, ", ", name)));
  }
  if (team_->epoch > 0) {
    loop_.host.log().Info("team starts again", {{"team", name_}, {"reason", team_->why}});
  }
  epoch_ = std::make_shared<Epoch>(*this);
  for (uint32_t rank = 0; rank < team_->node_of_rank.size(); ++rank) {
    if (team_->NodeOf(rank).boot != loop_.boot) continue;
    epoch_->ranks.try_emplace(
        rank, loop_.machine,
        RankSetup{name_, team_, rank, function->first, function->second, loop_.access, epoch_});
  }
  if (team_->epoch == 0 && epoch_->ranks.size() > kRanksPerCoreAdvised * UsableCores()) {
    loop_.host.log().Warning(
        "far more ranks than cores: the cluster may take this node for dead",
        {{"team", name_}, {"ranks", epoch_->ranks.size()}, {"cores", UsableCores()}});
  }
}

void LocalTeam::OnMap() {
  // A map that is older than the actor's may lack a node merely because it has just joined.
  if (!team_->running() || loop_.map->version < team_->candidates.map_version) return;
  for (const TeamNode& node : team_->nodes) {
    if (loop_.map->IsUp(node.boot)) continue;
    // A node that drains waits for the team's next step (TeamService::Drain()).
    const bool drains = loop_.map->IsAlive(node.boot);
    if (drains && (team_->uses_checkpoints || news_.uses_checkpoints)) {
      if (!std::exchange(news_.node_leaves, true)) AskActor();
      continue;
    }
    // A node without ranks learns late that the team uses checkpoints, so it lets the others tell.
    if (drains && epoch_ == nullptr) continue;
    return Interrupt(absl::StrCat("node ", node.name, " is gone"), absl::ZeroDuration());
  }
}

// Lets the actor know after `delay`. Until then the ranks stay, so that one of them can still
// report a crash as the real cause.
void LocalTeam::Interrupt(std::string why, absl::Duration delay) {
  const absl::Time at = loop_.host.clock().Now() + delay;
  const bool replaces = delay == absl::ZeroDuration() ? epoch_ != nullptr : at < report_at_;
  if (!news_.interruption.empty() && !replaces) return;
  if (delay == absl::ZeroDuration()) epoch_ = nullptr;
  news_.interruption = std::move(why);
  report_at_ = at;
  AskActor();
}

void LocalTeam::Fail(std::string why, int exit_code) {
  epoch_ = nullptr;
  news_.failure = std::move(why);
  news_.exit_code = exit_code;
  AskActor();
}

void LocalTeam::Warn(std::string what) {
  if (std::exchange(warned_, what) == what) return;
  loop_.host.log().Warning("team in trouble", {{"team", name_}, {"reason", what}});
  news_.warning = std::move(what);
  AskActor();
}

Task<void> LocalTeam::DoChore(DiskChore chore) {
  const auto team = team_;
  disk_is_busy_ = true;
  auto doing = disk_.Do(team, chore);
  auto done = co_await Settled(doing);
  disk_is_busy_ = false;
  AskActor();
  if (team->id != team_->id || team->epoch != team_->epoch || !team_->running()) co_return;
  news_.done = done.ok() ? done.value() : chore;
  if (done.ok()) co_return;
  const auto why = absl::StrCat("save_dir cannot be used: ", Words(done.error()));
  chore.phase == TeamPhase::kOpening ? Fail(why) : Warn(why);
}

Task<void> LocalTeam::Store(uint32_t rank, RankPart part, SharedBytes bytes) {
  const OwnPart own{team_->id, team_->epoch, part.step};
  ++storing_;
  auto putting = loop_.access.blob_backend->Put(
      std::move(bytes),
      {.replicas = team_->options.replicas, .here = true, .keep_unread = kKeepParts});
  auto blob = co_await Settled(putting);
  --storing_;
  if (blob.ok()) own_parts_[part.blob = blob.value()] = own;
  if (own.team != team_->id || own.epoch != team_->epoch || epoch_ == nullptr) {
    AskActor();  // When the actor answers, EraseOldParts() erases the part.
  } else if (!blob.ok()) {
    epoch_->OnInterrupted(absl::StrCat("step ", part.step, " of rank ", rank,
                                       " cannot be stored: ", Words(blob.error())));
  } else {
    news_.parts[rank] = part;
    asked_if_saved_ = 0;
    if (has_all_parts() || !news_.results.empty()) AskActor();
  }
}

void LocalTeam::EraseOldParts() {
  std::set<Blob> needed;
  for (const auto* parts : {&team_->saved, &team_->unwritten}) {
    for (const auto& [rank, part] : *parts) {
      if (!part.blob || !team_->running()) continue;
      needed.insert(part.blob);
      // The node that has stored the part may be dead.
      if (team_->NodeOf(rank).boot == loop_.boot) own_parts_.try_emplace(part.blob);
    }
  }
  std::erase_if(own_parts_, [&](const auto& entry) {
    const auto& [blob, own] = entry;
    const bool may_be_saved = team_->running() && own.team == team_->id &&
                              own.epoch == team_->epoch && own.step > team_->saved_step();
    if (may_be_saved || needed.contains(blob)) return false;
    // Ignore errors: if the blob cannot be erased now, it expires later.
    erasures_.add(loop_.access.blob_backend->Erase(blob).catch_([](kj::Exception&&) {}));
    return true;
  });
}

}  // namespace troupe
