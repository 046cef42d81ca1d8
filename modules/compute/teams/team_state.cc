#include "troupe/compute/teams/team_state.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/compute/node/jobs.h"

namespace troupe {
namespace {

constexpr size_t kTeamArgumentBytesMax = 64 << 10;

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
  if (options.copies != 2 && options.copies != 3) {
    return wrong("TeamOptions::copies must be 2 or 3, but is ", options.copies);
  }
  size_t bytes = 0;
  for (const auto& argument : options.arguments) bytes += argument.size() + 1;
  if (bytes > kTeamArgumentBytesMax) {
    return wrong("the arguments of a team may have ", kTeamArgumentBytesMax,
                 " bytes, but these have ", bytes, ": pass large data as a blob");
  }
  if (options.wait_limit < absl::Seconds(1) || options.restarts_max < 0) {
    return wrong(
        "TeamOptions::wait_limit must be at least 1s and restarts_max at least 0, but "
        "they are ",
        absl::FormatDuration(options.wait_limit), " and ", options.restarts_max);
  }
  return absl::OkStatus();
}

}  // namespace

std::string TeamNode::computer() const {
  const auto host = address.starts_with("127.") ? "127" : address.substr(0, address.rfind(':'));
  return absl::StrCat(host, "/", zone);
}

TeamCandidates TeamCandidates::Of(const ClusterState& map) {
  TeamCandidates out{map.version, {}};
  for (const NodeEntry* node : ComputeNodes(map)) {
    if (!node->addresses.empty())
      out.nodes.push_back({node->name, node->boot, node->addresses[0], node->zone});
  }
  return out;
}

bool TeamCandidates::Has(Boot boot) const {
  return std::ranges::find(nodes, boot, &TeamNode::boot) != nodes.end();
}

absl::StatusOr<TeamState> TeamState::Start(Id128 id, TeamOptions options,
                                           TeamCandidates candidates) {
  if (auto checked = CheckTeamOptions(options); !checked.ok()) return checked;
  TeamState team;
  team.id = id;
  team.options = std::move(options);
  team.state = TeamStatus::State::kRunning;
  team.candidates = std::move(candidates);
  const auto& up = team.candidates.nodes;
  if (up.empty()) return absl::InvalidArgumentError("no node that can run ranks is up");
  const auto ranks = static_cast<size_t>(team.options.ranks);
  std::vector<const TeamNode*> wanted;
  for (size_t rank = 0; rank < ranks; ++rank) {
    if (team.options.nodes.empty()) {
      // Different teams begin at different nodes, so that small teams spread over the cluster.
      wanted.push_back(&up[(id.lo % up.size() + rank * up.size() / ranks) % up.size()]);
    } else {
      const auto node = std::ranges::find(up, team.options.nodes[rank], &TeamNode::name);
      wanted.push_back(node == up.end() ? nullptr : &*node);
    }
  }
  team.options.nodes.clear();
  team.Place(std::move(wanted));
  return team;
}

// `wanted` has a pointer into `candidates` for each rank, or null if any node will do.
void TeamState::Place(std::vector<const TeamNode*> wanted) {
  const auto index = [this](const TeamNode* node) { return node - candidates.nodes.data(); };
  std::vector<int> ranks_at(candidates.nodes.size());
  for (const TeamNode* node : wanted) {
    if (node != nullptr) ++ranks_at[index(node)];
  }
  nodes.clear();
  node_of_rank.clear();
  std::map<const TeamNode*, uint16_t> used;
  for (const TeamNode* node : wanted) {
    if (node == nullptr) {
      const auto fewest = std::ranges::min_element(ranks_at);
      ++*fewest;
      node = &candidates.nodes[fewest - ranks_at.begin()];
    }
    const auto [entry, is_new] = used.emplace(node, nodes.size());
    if (is_new) nodes.push_back(*node);
    node_of_rank.push_back(entry->second);
  }
}

bool TeamState::Apply(const NodeNews& news) {
  if (!running() || news.team != id || news.epoch != epoch) return false;
  if (news.candidates.map_version > candidates.map_version && !news.candidates.nodes.empty()) {
    candidates = news.candidates;
  }
  if (!news.failure.empty()) {
    Fail(news.failure);
    return true;
  }
  AddParts(news.parts);
  if (!running()) return true;
  for (const auto& [rank, text] : news.results) {
    if (rank < node_of_rank.size()) results[rank] = text.substr(0, kRankResultBytesMax);
  }
  if (results.size() == node_of_rank.size()) {
    End(TeamStatus::State::kFinished);
  } else if (!news.interruption.empty()) {
    Restart(news.interruption);
  } else {
    return false;
  }
  return true;
}

void TeamState::AddParts(const std::map<uint32_t, RankPart>& parts) {
  for (const auto& [rank, part] : parts) {
    if (rank >= node_of_rank.size() || part.step <= saved_step()) continue;
    if (!saving.empty() && saving.begin()->second.step != part.step) {
      Fail(absl::StrCat("all ranks must save the same steps, but rank ", saving.begin()->first,
                        " has saved step ", saving.begin()->second.step, " and rank ", rank,
                        " step ", part.step));
      return;
    }
    saving[rank] = part;
  }
  if (saving.size() < node_of_rank.size()) return;
  uint64_t balance = 0;
  for (const auto& [rank, part] : saving) balance += part.balance;
  if (balance != 0) {
    Fail(absl::StrCat(
        "a message was on its way when the ranks saved step ", saving.begin()->second.step,
        ", so a restart would lose it: receive all messages of a step before Save()"));
    return;
  }
  saved = std::exchange(saving, {});
  saved_in_epoch = epoch;
}

void TeamState::Restart(const std::string& reason) {
  if (epoch - saved_in_epoch >= static_cast<uint32_t>(options.restarts_max)) {
    return Fail(absl::StrCat("the ranks have started again ", epoch - saved_in_epoch,
                             " times without saving a step (restarts_max), and now: ", reason));
  }
  ++epoch;
  restored_step = saved_step();
  why = reason;
  saving.clear();
  results.clear();
  std::map<Boot, const TeamNode*> up;
  for (const auto& node : candidates.nodes) up[node.boot] = &node;
  std::vector<const TeamNode*> wanted;
  for (size_t rank = 0; rank < node_of_rank.size(); ++rank) wanted.push_back(up[NodeOf(rank).boot]);
  Place(std::move(wanted));
}

void TeamState::Fail(std::string reason) {
  why = std::move(reason);
  results.clear();
  End(TeamStatus::State::kFailed);
}

void TeamState::End(TeamStatus::State end) {
  state = end;
  saving.clear();
  candidates = {};
}

std::optional<uint64_t> TeamState::saved_step() const {
  if (saved.empty()) return std::nullopt;
  return saved.begin()->second.step;
}

TeamStatus TeamState::Status() const {
  TeamStatus out;
  out.state = state;
  out.restarts = static_cast<int>(epoch);
  out.saved_step = saved_step();
  out.restored_step = restored_step;
  for (size_t rank = 0; rank < node_of_rank.size(); ++rank) out.nodes.push_back(NodeOf(rank).name);
  if (state == TeamStatus::State::kFinished) {
    for (const auto& [rank, text] : results) out.results.push_back(text);
  }
  (state == TeamStatus::State::kFailed ? out.error : out.restart_reason) = why;
  return out;
}

}  // namespace troupe
