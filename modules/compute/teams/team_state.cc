#include "troupe/compute/teams/team_state.h"

#include <algorithm>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/compute/teams/team_placement.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

// If all ranks have the same bug, a different one may be the first to crash each time.
constexpr size_t kCrashedRanksMax = 2;
constexpr size_t kRehearsedBytesMax = 1024;  // See Checkpoints::Rehearse().
// A smaller cluster does not survive two deaths at once, so a third replica would gain nothing.
constexpr size_t kNodesForThreeReplicas = 5;
// The age of an epoch before a planned restart. It doubles with each such restart, so that a
// machine that comes and goes costs little.
constexpr Backoff kAgeForReturn{absl::Seconds(1), absl::Minutes(10)};

}  // namespace

std::string TeamNode::machine() const {
  return address.starts_with("127.") ? "127.0.0.1" : address.substr(0, address.rfind(':'));
}

TeamCandidates TeamCandidates::Of(const ClusterState& map) {
  TeamCandidates out{map.version, {}};
  for (const NodeEntry* node : ComputeNodes(map)) {
    if (!node->addresses.empty())
      out.nodes.push_back({node->name, node->boot, node->addresses[0], node->zone});
  }
  return out;
}

absl::StatusOr<TeamState> TeamState::Start(Id128 id, TeamOptions options, TeamCandidates candidates,
                                           absl::Time now) {
  if (auto checked = CheckTeamOptions(options); !checked.ok()) return checked;
  TeamState team;
  team.id = id;
  team.options = std::move(options);
  team.state = TeamStatus::State::kRunning;
  if (!team.options.save_dir.empty()) team.phase = TeamPhase::kOpening;
  team.uses_output = !team.options.output_dir.empty();
  team.began = team.epoch_began = now;
  team.candidates = std::move(candidates);
  const auto& up = team.candidates.nodes;
  if (up.empty()) return absl::InvalidArgumentError("no node that can run ranks is up");
  if (team.options.replicas == 0)
    team.options.replicas = up.size() < kNodesForThreeReplicas ? 2 : 3;
  if (team.options.run == 0) team.options.run = id.lo;
  const auto ranks = static_cast<size_t>(team.options.ranks);
  std::vector<std::optional<size_t>> wanted(ranks);
  for (size_t rank = 0; rank < ranks; ++rank) {
    if (!team.options.nodes.empty()) {
      const auto node = std::ranges::find(up, team.options.nodes[rank], &TeamNode::name);
      if (node != up.end()) wanted[rank] = node - up.begin();
    } else if (team.options.slots.empty()) {
      // Different teams begin at different nodes, so that small teams spread over the cluster.
      wanted[rank] = (id.lo % up.size() + rank * up.size() / ranks) % up.size();
    }
  }
  team.options.nodes.clear();
  team.Place(wanted);
  return team;
}

// Returns the node of each rank as an index into `candidates`, or nothing if that node is gone.
std::vector<std::optional<size_t>> TeamState::PresentNodes() const {
  std::map<Boot, std::optional<size_t>> up;
  for (size_t index = 0; const auto& node : candidates.nodes) up[node.boot] = index++;
  std::vector<std::optional<size_t>> present;
  for (uint16_t node : node_of_rank) present.push_back(up[nodes[node].boot]);
  return present;
}

void TeamState::Place(const std::vector<std::optional<size_t>>& wanted) {
  const TeamPlacement placement(options.slots, candidates.nodes, wanted);
  nodes.clear();
  node_of_rank.clear();
  std::map<size_t, uint16_t> used;
  for (size_t node : placement.node_of_rank()) {
    const auto [entry, is_new] = used.emplace(node, nodes.size());
    if (is_new) nodes.push_back(candidates.nodes[node]);
    node_of_rank.push_back(entry->second);
  }
}

// The first placement is the user's choice, even if it overfills a machine.
bool TeamState::ShouldMove() const {
  return epoch > 0 && TeamPlacement(options.slots, candidates.nodes, PresentNodes()).CanRelieve();
}

bool TeamState::Apply(const NodeNews& news, absl::Time now) {
  if (!running() || news.team != id || news.epoch != epoch) return false;
  if (news.candidates.map_version > candidates.map_version && !news.candidates.nodes.empty()) {
    candidates = news.candidates;
  }
  if (!news.warning.empty()) warning = news.warning;
  if (absence.empty()) absence = news.absence;
  if (!news.failure.empty()) {
    Fail(news.failure, news.exit_code);
    return true;
  }
  const auto before = std::tuple(phase, has_notice, fault.has_value());
  TakeFacts(news);
  if (running() && news.done && news.done->phase == phase) OnChoreDone(*news.done);
  if (running()) Decide(news, now);
  if (!running()) return true;
  if (unwritten.empty() && std::exchange(saved_awaits_disk, false)) unwritten = saved;
  if (running() && stopping == Stopping::kAwaitsDisk && unwritten.empty() &&
      results.size() < node_of_rank.size()) {
    Fail(absl::StrCat("it was stopped after step ", *saved_step()), kStoppedExitCode);
  }
  return !running() || epoch != news.epoch ||
         std::tuple(phase, has_notice, fault.has_value()) != before;
}

void TeamState::TakeFacts(const NodeNews& news) {
  uses_checkpoints |= news.uses_checkpoints;
  uses_mpi |= news.uses_mpi;
  uses_output |= news.uses_output;
  has_notice |= news.node_leaves;
  may_have_stopped_early |= news.may_have_stopped_early;
  for (const auto& [rank, text] : news.results) {
    if (rank < node_of_rank.size()) results[rank] = text.substr(0, kRankResultBytesMax);
    exit_code = std::max(exit_code, news.exit_code);
  }
  for (const auto& [rank, sums] : news.rehearsed) {
    if (rank < node_of_rank.size()) rehearsing[rank] = sums.substr(0, kRehearsedBytesMax);
  }
  if (!fault) fault = news.fault;
  const auto node =
      static_cast<uint32_t>(std::ranges::find(nodes, news.node, &TeamNode::boot) - nodes.begin());
  if (node == nodes.size()) return;
  if (fault && news.is_well) well.insert(node);
  fence.OnSeen(node, news.fences_seen);
  if (!news.fence) return;
  if (!options.private_network) return Fail(kWhyNotPrivate);
  if (!fence.Add(node, news.fences_seen + 1, *news.fence, Machines().size())) {
    Fail(absl::StrCat("the MPI library exchanges more than ", kFenceBytesMax,
                      " bytes of addresses: use fewer ranks or network interfaces"));
  }
}

void TeamState::Decide(const NodeNews& news, absl::Time now) {
  const bool has_saved = stopping != Stopping::kAwaitsDisk && AddParts(news.parts);
  if (!running()) return;
  if (has_saved) watchdog.OnStep(epoch_began, now);
  if (has_saved && stopping == Stopping::kAwaitsStep) stopping = Stopping::kAwaitsDisk;
  if (results.size() == node_of_rank.size()) {
    OnAllFinished(news, now);
  } else if (!news.interruption.empty()) {
    OnInterruption(news, now);
  } else if (fault && well.size() == nodes.size()) {
    OnFault(now);
  } else if (rehearsing.size() == node_of_rank.size()) {
    OnAllGoBack(now);
  } else if (has_saved && results.empty() && stopping == Stopping::kNo) {
    OnStepSaved(now);
  } else if (uses_checkpoints && phase == TeamPhase::kComputing) {
    Watch(now);
  }
}

void TeamState::OnAllGoBack(absl::Time now) {
  if (!rehearses()) {
    return Restart(
        "the output has not yet shown that a restart is exact, so the team goes back by one "
        "checkpoint, once",
        now);
  }
  if (rehearsed.empty()) {
    rehearsed = rehearsing;
    return Restart("the rehearsal goes back from the second checkpoint to the first", now);
  }
  // The ranks may lack a variable that shows only later, so the job must not use their work.
  has_rehearsed = true;
  ForgetSteps();
  Restart("the job itself begins after the rehearsal", now);
}

void TeamState::OnFault(absl::Time now) {
  if (!fault->crashed_rank) return Fail(fault->why, fault->exit_code);
  OnInterruption({.interruption = fault->why,
                  .exit_code = fault->exit_code,
                  .crashed_rank = fault->crashed_rank},
                 now);
}

void TeamState::Watch(absl::Time now) {
  const absl::Duration limit = watchdog.Limit(options.hang_limit);
  const absl::Duration silence = watchdog.Silence(epoch_began, now);
  const std::string time = absl::FormatDuration(absl::Ceil(limit, absl::Seconds(1)));
  if (silence > limit) {
    const auto reason = absl::StrCat("the ranks seem to hang: they have saved no step for ", time,
                                     " (--hang-limit)");
    ++watchdog.hangs > TeamWatchdog::kHangsMax ? Fail(reason)
                                               : OnInterruption({.interruption = reason}, now);
  } else if (silence > std::max(limit / 4, 2 * watchdog.longest) && limit >= absl::Minutes(1)) {
    warning = absl::StrCat(
        "the ranks take unusually long for their next step; they start again if they save none "
        "for ",
        time, " (--hang-limit)");
  }
}

std::vector<std::string> TeamState::Machines() const {
  std::vector<std::string> machines;
  for (const TeamNode& node : nodes) {
    if (std::ranges::count(machines, node.machine()) == 0) machines.push_back(node.machine());
  }
  return machines;
}

// Right after a step, ranks can move without a loss of work.
void TeamState::OnStepSaved(absl::Time now) {
  const auto present = PresentNodes();
  const auto leaving = std::ranges::find_if(present, [](const auto& node) { return !node; });
  if (has_notice && leaving != present.end()) {
    Restart(absl::StrCat("the ranks have saved a step, and leave node ",
                         NodeOf(leaving - present.begin()).name),
            now);
  } else if (now - epoch_began >= kAgeForReturn.Doubled(returns) && ShouldMove()) {
    ++returns;
    Restart("ranks return to a machine that has room for them", now);
  }
}

void TeamState::StopAfterNextStep() {
  if (stopping == Stopping::kNo) stopping = Stopping::kAwaitsStep;
  has_notice = true;
}

// Returns true if the parts complete a step.
bool TeamState::AddParts(const std::map<uint32_t, RankPart>& parts) {
  for (const auto& [rank, part] : parts) {
    if (rank >= node_of_rank.size() || part.step <= saved_step()) continue;
    if (!saving.empty() && saving.begin()->second.step != part.step) {
      Fail(absl::StrCat("all ranks must save the same steps, but rank ", saving.begin()->first,
                        " has saved step ", saving.begin()->second.step, " and rank ", rank,
                        " step ", part.step));
      return false;
    }
    saving[rank] = part;
  }
  if (saving.size() < node_of_rank.size()) return false;
  saved = std::exchange(saving, {});
  saved_awaits_disk = !options.save_dir.empty() && (!rehearses() || stopping != Stopping::kNo);
  // The first step after a crash is no progress yet: the program may crash after each Save().
  if (std::exchange(crashed, {}).empty()) setbacks = 0;
  return true;
}

std::optional<DiskChore> TeamState::ChoreOf(Boot node) const {
  if (!running()) return std::nullopt;
  DiskChore chore{phase};
  for (const auto& [rank, part] : unwritten) {
    if (NodeOf(rank).boot == node) chore.parts[rank] = part;
  }
  const bool has_work =
      phase == TeamPhase::kComputing ? !chore.parts.empty() : NodeOf(0).boot == node;
  return has_work ? std::optional(chore) : std::nullopt;
}

void TeamState::OnChoreDone(const DiskChore& chore) {
  if (phase == TeamPhase::kClosing) {
    return chore.note.empty() ? End(TeamStatus::State::kFinished) : Fail(chore.note);
  }
  if (phase == TeamPhase::kComputing) {
    for (const auto& [rank, part] : chore.parts) {
      if (unwritten.contains(rank) && unwritten[rank].step == part.step) unwritten.erase(rank);
    }
    return;
  }
  phase = TeamPhase::kComputing;
  if (chore.run != 0) options.run = chore.run;
  for (uint32_t rank = 0; !chore.parts.empty() && rank < node_of_rank.size(); ++rank) {
    saved[rank] = chore.parts.begin()->second;
  }
  restored_step = saved_step();
  absl::StrAppend(&why, why.empty() ? "" : "; ", chore.note);
}

void TeamState::OnAllFinished(const NodeNews& news, absl::Time now) {
  if (may_have_stopped_early) {
    return OnInterruption({.interruption = "the ranks have ended after the notice of an eviction, "
                                           "so their work does not count as finished"},
                          now);
  }
  const bool publishes = uses_output && exit_code == 0;
  if (options.save_dir.empty() && !publishes) return End(TeamStatus::State::kFinished);
  const bool is_interrupted = !news.interruption.empty();
  if (is_interrupted && !publishes) {
    warning = absl::StrCat("steps may remain in ", options.save_dir, ": ", news.interruption);
    return End(TeamStatus::State::kFinished);
  }
  if (exit_code == 0) saved_awaits_disk = false;
  if (is_interrupted) unwritten.clear();
  if (saved_awaits_disk || !unwritten.empty()) return;
  if (exit_code != 0) return End(TeamStatus::State::kFinished);
  if (std::exchange(phase, TeamPhase::kClosing) != TeamPhase::kClosing) finished_epoch = epoch;
  if (!is_interrupted) return;
  ++epoch;
  Place(PresentNodes());
}

void TeamState::OnInterruption(const NodeNews& news, absl::Time now) {
  std::string reason = news.interruption;
  if (!uses_checkpoints && !options.restart_without_checkpoints) {
    return Fail(absl::StrCat(reason, "\n", kWhyNoRestart), news.exit_code);
  }
  if (now - epoch_began > std::max(epoch_began - began, absl::Minutes(1))) setbacks = 0;
  const bool gives_up = setbacks >= static_cast<uint32_t>(options.restarts_max);
  if (const auto rank = news.crashed_rank) {
    if (gives_up || std::ranges::count(crashed, *rank) > 0 || crashed.size() >= kCrashedRanksMax) {
      return Fail(reason, news.exit_code);
    }
    crashed.push_back(*rank);
  } else if (gives_up) {
    return Fail(absl::StrCat("the ranks have started again ", setbacks,
                             " times without saving a step (restarts_max), and now: ", reason));
  }
  ++setbacks;
  if (news.step_is_lost && saved_step() == restored_step) {
    ForgetSteps();
    if (options.save_dir.empty()) reason += ", so the team starts from the beginning";
    warning = reason;  // The next restart may replace `why` before anybody has read it.
  }
  Restart(std::move(reason), now);
}

// The next epoch goes on from save_dir, or from the beginning.
void TeamState::ForgetSteps() {
  saved.clear();
  rehearsed.clear();
  unwritten.clear();
  if (!options.save_dir.empty()) phase = TeamPhase::kOpening;
  saved_awaits_disk = false;
  stopping = std::min(stopping, Stopping::kAwaitsStep);
}

void TeamState::Restart(std::string reason, absl::Time now) {
  ++epoch;
  epoch_began = now;
  restored_step = saved_step();
  why = std::move(reason);
  exit_code = 0;
  absence.clear();
  has_notice = stopping != Stopping::kNo;
  saving.clear();
  results.clear();
  may_have_stopped_early = false;
  fault.reset();
  well.clear();
  fence = {};
  rehearsing.clear();
  Place(ShouldMove() ? std::vector<std::optional<size_t>>(options.ranks) : PresentNodes());
}

void TeamState::Fail(std::string reason, int code) {
  why = std::move(reason);
  exit_code = code == 0 ? 1 : code;
  results.clear();
  End(TeamStatus::State::kFailed);
}

void TeamState::End(TeamStatus::State end) {
  state = end;
  saving.clear();
  candidates = {};
  fence = {};
}

std::optional<uint64_t> TeamState::saved_step() const {
  if (saved.empty()) return std::nullopt;
  return saved.begin()->second.step;
}

TeamStatus TeamState::Status() const {
  TeamStatus out;
  out.state = state;
  out.restarts = static_cast<int>(phase == TeamPhase::kClosing ? finished_epoch : epoch);
  out.saved_step = saved_step();
  out.restored_step = restored_step;
  out.warning = warning;
  out.exit_code = exit_code;
  out.uses_checkpoints = uses_checkpoints;
  out.uses_mpi = uses_mpi;
  out.uses_output = uses_output;
  out.has_rehearsed = has_rehearsed;
  for (size_t rank = 0; rank < node_of_rank.size(); ++rank) out.nodes.push_back(NodeOf(rank).name);
  if (state == TeamStatus::State::kFinished) {
    for (const auto& [rank, text] : results) out.results.push_back(text);
  }
  (state == TeamStatus::State::kFailed ? out.error : out.restart_reason) = why;
  return out;
}

}  // namespace troupe
