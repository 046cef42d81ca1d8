#include "troupe/membership/map/placement.h"

#include <algorithm>
#include <bitset>
#include <iterator>
#include <map>
#include <string>
#include <tuple>

#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/limits.h"
#include "troupe/runtime/fnv.h"

namespace troupe {

bool Contains(const ReplicaSet& set, ReplicaId replica) {
  return std::binary_search(set.begin(), set.end(), replica);
}

void Insert(ReplicaSet& set, ReplicaId replica) {
  auto at = std::lower_bound(set.begin(), set.end(), replica);
  if (at == set.end() || *at != replica) set.insert(at, replica);
}

void Erase(ReplicaSet& set, ReplicaId replica) {
  auto at = std::lower_bound(set.begin(), set.end(), replica);
  if (at != set.end() && *at == replica) set.erase(at);
}

ReplicaSet Union(const ReplicaSet& a, const ReplicaSet& b) {
  ReplicaSet out;
  std::set_union(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(out));
  return out;
}

ReplicaSet Difference(const ReplicaSet& a, const ReplicaSet& b) {
  ReplicaSet out;
  std::set_difference(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(out));
  return out;
}

bool IsReplicaSet(const ReplicaSet& set) {
  return std::adjacent_find(set.begin(), set.end(), std::greater_equal<>()) == set.end() &&
         (set.empty() || set.front() != 0);
}

namespace {

// Only crashes during the life of the other build's process count. Otherwise two old crashes would
// move all primaries to the first node of the next update, whose build nobody has tried yet.
bool BuildKeepsCrashing(const ClusterState& state, const NodeEntry& node) {
  const auto is_of_build = [&node](const Bug& bug) {
    return bug.is_crash() && bug.build == node.build;
  };
  if (std::ranges::count_if(state.bugs, is_of_build) < 2) return false;
  Boot other_runs_since = UINT64_MAX;
  for (const NodeEntry& other : state.nodes) {
    if (other.state != NodeState::kLeft && other.build != node.build &&
        std::ranges::find_first_of(other.types, node.types) != other.types.end())
      other_runs_since = std::min(other_runs_since, other.boot);
  }
  const Bug* earlier = nullptr;
  for (const Bug& bug : state.bugs) {
    if (!is_of_build(bug) || bug.version <= other_runs_since) continue;
    if (earlier != nullptr && earlier->IsRecentCrash(bug.crashed_at())) return true;
    earlier = &bug;
  }
  return false;
}

}  // namespace

ReplicaNodes::ReplicaNodes(const ClusterState& state) : state_(state) {
  // For each entry of `state.types`: the index of its shard set, or roles.size() if the map has
  // no such shard set yet.
  std::vector<size_t> role_of;
  std::bitset<kRolesMax + 1> retired, in_use;
  for (const HostedType& type : state.types) {
    role_of.push_back(state.FindRole(type.set_key()));
    (type.retired ? retired : in_use).set(std::min(role_of.back(), kRolesMax));
  }
  retired &= ~in_use;
  std::map<std::pair<uint64_t, size_t>, bool> crashing;  // By build and number of types.
  for (const NodeEntry& node : state.nodes) {
    if (node.state == NodeState::kLeft) continue;
    At at{&node, std::vector<size_t>(state.roles.size())};
    for (uint64_t id : node.types) {
      const HostedType* type = state.FindType(id);
      if (type == nullptr) continue;
      const size_t role = role_of[static_cast<size_t>(type - state.types.data())];
      if (role < at.types.size()) ++at.types[role];
    }
    // If all types of a shard set are retired, no node hosts them, but their state must stay. So
    // each node of the set's role counts as hosting one type (P1.12).
    for (size_t set = 0; retired.any() && set < std::min(at.types.size(), kRolesMax); ++set) {
      const RoleEntry& role = state.roles[set];
      const auto is_of_role = [&](uint64_t id) {
        const HostedType* type = state.FindType(id);
        return type != nullptr && type->role == role.name;
      };
      if (retired[set] && at.types[set] == 0 && std::ranges::any_of(node.types, is_of_role))
        at.types[set] = !role.durable || !node.storage.IsZero();
    }
    if (!state.bugs.empty()) {
      const auto [known, is_new] = crashing.try_emplace({node.build, node.types.size()});
      if (is_new) known->second = BuildKeepsCrashing(state, node);
      at.keeps_crashing = known->second;
    }
    by_boot_.emplace(node.boot, std::move(at));
  }
}

const NodeEntry* ReplicaNodes::Node(ReplicaId replica) const {
  auto found = by_boot_.find(replica);
  return found == by_boot_.end() ? nullptr : found->second.node;
}

bool ReplicaNodes::IsUp(ReplicaId replica) const {
  const NodeEntry* node = Node(replica);
  return node != nullptr && node->state == NodeState::kUp;
}

bool ReplicaNodes::IsAlive(ReplicaId replica) const {
  const NodeEntry* node = Node(replica);
  return node != nullptr && node->alive();
}

bool ReplicaNodes::LacksRoom(ReplicaId replica, ShardId shard) const {
  const NodeEntry* node = Node(replica);
  return node != nullptr && node->disk_is_low && state_.IsDurable(shard);
}

bool ReplicaNodes::IsOlderThanPrimary(ReplicaId replica, ShardId shard) const {
  const NodeEntry *node = Node(replica), *primary = Node(state_.shards[shard].primary);
  return node != nullptr && primary != nullptr && HasOlderSchema(*node, *primary);
}

bool ReplicaNodes::KeepsCrashing(ReplicaId replica) const {
  const auto found = by_boot_.find(replica);
  return found != by_boot_.end() && found->second.keeps_crashing;
}

size_t ReplicaNodes::TypesAt(ReplicaId replica, ShardId shard) const {
  auto found = by_boot_.find(replica);
  const size_t role = state_.RoleOf(shard);
  const bool known = found != by_boot_.end() && role < found->second.types.size();
  return known ? found->second.types[role] : 0;
}

ReplicaId ReplicaNodes::Elect(ShardId shard, const ReplicaSet& candidates) const {
  ReplicaId best = 0;
  std::tuple<bool, bool, size_t, uint64_t> best_rank;
  for (ReplicaId replica : candidates) {
    if (!IsAlive(replica)) continue;
    const size_t types = TypesAt(replica, shard);
    const std::tuple rank(IsUp(replica), types > 0 && !KeepsCrashing(replica), types,
                          PlacementScore(shard, Node(replica)->name));
    if (best == 0 || rank > best_rank) {
      best = replica;
      best_rank = rank;
    }
  }
  return best;
}

bool IsLastReplica(const ShardEntry& shard, const ReplicaNodes& replica_nodes, ReplicaId replica) {
  const ReplicaSet holders = Union(shard.isr, shard.elr);
  return Contains(holders, replica) && std::ranges::none_of(holders, [&](ReplicaId other) {
           return other != replica && replica_nodes.IsAlive(other);
         });
}

uint64_t PlacementScore(ShardId shard, std::string_view node) {
  uint64_t hash = Fnv1a(node) ^ ((uint64_t{shard} + 1) * 0x9E3779B97F4A7C15ull);
  hash = (hash ^ (hash >> 30)) * 0xBF58476D1CE4E5B9ull;
  hash = (hash ^ (hash >> 27)) * 0x94D049BB133111EBull;
  return hash ^ (hash >> 31);
}

std::vector<ReplicaId> ChooseNodesForReplicas(const ClusterState& state,
                                              const ReplicaNodes& replica_nodes, ShardId shard,
                                              const ReplicaSet& present, size_t count) {
  struct Candidate {
    uint64_t score;
    const NodeEntry* node;
  };
  std::vector<Candidate> candidates;
  for (const NodeEntry& node : state.nodes) {
    if (node.state != NodeState::kUp || Contains(present, node.boot)) continue;
    if (replica_nodes.TypesAt(node.boot, shard) == 0) continue;
    candidates.push_back({PlacementScore(shard, node.name), &node});
  }
  std::ranges::stable_sort(candidates, std::greater<>(), &Candidate::score);
  std::vector<std::string> zones;
  for (ReplicaId replica : present) {
    if (const NodeEntry* node = replica_nodes.Node(replica)) zones.push_back(node->zone);
  }
  std::vector<ReplicaId> chosen;
  auto take = [&](bool only_with_room, bool only_new_zones) {
    for (Candidate& candidate : candidates) {
      if (chosen.size() == count) return;
      if (candidate.node == nullptr) continue;
      if (only_with_room && replica_nodes.LacksRoom(candidate.node->boot, shard)) continue;
      const std::string& zone = candidate.node->zone;
      bool is_new = zone.empty() || std::find(zones.begin(), zones.end(), zone) == zones.end();
      if (only_new_zones && !is_new) continue;
      zones.push_back(zone);
      chosen.push_back(candidate.node->boot);
      candidate.node = nullptr;
    }
  };
  for (const bool only_with_room : {true, false}) {
    for (const bool only_new_zones : {true, false}) take(only_with_room, only_new_zones);
  }
  return chosen;
}

size_t CountHostingNodes(const ClusterState& state, const ReplicaNodes& replica_nodes,
                         size_t role) {
  const ShardId shard = state.FirstShardOf(role);
  return static_cast<size_t>(std::ranges::count_if(state.nodes, [&](const NodeEntry& node) {
    return node.state == NodeState::kUp && replica_nodes.TypesAt(node.boot, shard) > 0;
  }));
}

std::vector<size_t> ReplicasWanted(const ClusterState& state, const ReplicaNodes& replica_nodes) {
  std::vector<size_t> wanted;
  for (size_t role = 0; role < state.roles.size(); ++role) {
    wanted.push_back(
        std::min<size_t>(state.config.replicas, CountHostingNodes(state, replica_nodes, role)));
  }
  return wanted;
}

// Adds a shard set unless the map has it, and chooses the nodes for its shards. Each node gets
// about the same number of primaries, so that a new cluster starts balanced. A shard's primary is
// on one of those nodes that host the most actor types of the set.
void AddRole(ClusterState& state, RoleEntry set) {
  if (state.FindRole(set.key()) < state.roles.size()) return;
  set.shards = state.config.shards;
  state.roles.push_back(std::move(set));
  const ReplicaNodes replica_nodes(state);
  const size_t hosting_nodes =
      std::max<size_t>(1, CountHostingNodes(state, replica_nodes, state.roles.size() - 1));
  const size_t ceiling = (state.config.shards + hosting_nodes - 1) / hosting_nodes;
  absl::flat_hash_map<ReplicaId, size_t> dealt;
  for (uint32_t i = 0; i < state.config.shards; ++i) {
    const auto id = static_cast<ShardId>(state.shards.size());
    ShardEntry& shard = state.shards.emplace_back();
    shard.isr = ChooseNodesForReplicas(state, replica_nodes, id, {}, state.config.replicas);
    if (shard.isr.empty()) {
      shard.state = ShardState::kLost;
      continue;
    }
    size_t most = 0;
    for (ReplicaId replica : shard.isr) most = std::max(most, replica_nodes.TypesAt(replica, id));
    ReplicaSet fullest = shard.isr;
    std::erase_if(fullest,
                  [&](ReplicaId replica) { return replica_nodes.TypesAt(replica, id) < most; });
    const auto free =
        std::ranges::find_if(fullest, [&](ReplicaId replica) { return dealt[replica] < ceiling; });
    shard.primary = free == fullest.end() ? fullest.front() : *free;
    ++dealt[shard.primary];
    std::sort(shard.isr.begin(), shard.isr.end());
  }
}

VoterId VoterOf(const std::string& node, const Id128& nonce, const Id128& storage) {
  return {node, storage.IsZero() ? nonce : storage};
}

VoterId VoterOf(const NodeEntry& node) { return VoterOf(node.name, node.nonce, node.storage); }

namespace {

// The cluster is shrinking to the single voter `last`. Returns the voter set to change to next.
// That is {last} if there is only one voter now, or if `last` is one of at most three voters. From
// any other set, losing one disk during a direct change could block all map changes for good
// (P2.4). So the function then returns a subset of the present voters as an intermediate step.
std::vector<VoterId> OnTheWayTo(const VoterId& last, const ClusterState& state) {
  const std::vector<VoterId>& now = state.voters;
  const bool votes = std::binary_search(now.begin(), now.end(), last);
  // While a cluster is being created, it has no voters yet, so `now` is empty.
  if (now.size() <= 1 || (now.size() <= 3 && votes)) return {last};
  std::vector<VoterId> way = now;
  auto rank = [&](const VoterId& voter) {
    const NodeEntry* node = state.FindNode(voter.node);
    const bool lives = node != nullptr && VoterOf(*node) == voter && node->alive();
    return std::pair(voter != last, !lives);
  };
  std::ranges::stable_sort(way, {}, rank);
  way.resize(now.size() > 3 ? 3 : 1);
  return way;
}

}  // namespace

std::vector<VoterId> WantedVoters(const ClusterState& state) {
  std::vector<VoterId> kept, fresh, stopping, down;
  size_t members = 0;  // The number of nodes that may vote: neither leaving nor gone.
  // How many of them run. Stopping nodes count, so that a stop never reduces the number of voters.
  size_t up = 0;
  const bool on_disk = state.IsOnDisk();
  for (const NodeEntry& node : state.nodes) {
    if (node.state == NodeState::kLeft || node.leaving()) continue;
    if (on_disk && node.storage.IsZero()) continue;  // A loss of power would take its vote.
    ++members;
    up += node.alive();
    VoterId id = VoterOf(node);
    bool votes = std::binary_search(state.voters.begin(), state.voters.end(), id);
    if (node.state == NodeState::kUp) (votes ? kept : fresh).push_back(id);
    if (node.stopping() && votes) stopping.push_back(id);
    if (node.state == NodeState::kDown && votes) down.push_back(id);
  }
  // Voters whose process was replaced by a newer one come last, together with the down voters. They
  // stay voters only if there are too few others.
  for (const VoterId& voter : state.voters) {
    const NodeEntry* node = state.FindNode(voter.node);
    if (node != nullptr && !node->leaving() && node->state != NodeState::kLeft &&
        VoterOf(*node) != voter) {
      down.push_back(voter);
    }
  }
  // Choose five voters only if at least four nodes are up. With only three up, five voters would
  // survive no further failure, whereas three live voters survive one.
  size_t size = members >= 5 && up >= 4 ? 5 : members >= 3 ? 3 : 1;
  // If nodes leave and only one other runs, that one becomes the only voter. Otherwise the votes
  // would go to nodes that are down, and no majority could answer.
  if (up == 1 && std::ranges::any_of(state.nodes, &NodeEntry::leaving)) size = 1;
  std::vector<VoterId> wanted;
  for (const auto* candidates : {&kept, &fresh, &stopping, &down}) {
    for (const VoterId& voter : *candidates) {
      if (wanted.size() < size) wanted.push_back(voter);
    }
  }
  if (wanted.size() < size && wanted.size() % 2 == 0 && !wanted.empty()) wanted.pop_back();
  if (wanted.empty()) return state.voters;
  if (wanted.size() == 1) wanted = OnTheWayTo(wanted.front(), state);
  std::sort(wanted.begin(), wanted.end());
  return wanted;
}

bool VotersAreWhole(const ClusterState& state) {
  return state.pending.empty() && WantedVoters(state) == state.voters;
}

}  // namespace troupe
