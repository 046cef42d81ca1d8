// The commands about bugs of actors: a MarkDown that carries a Bug, and Forgive (docs/protocol.md
// P8).
#include <algorithm>
#include <utility>

#include "troupe/membership/map/apply_change.h"
#include "troupe/membership/map/placement.h"

namespace troupe::apply {

namespace {

Bug* FindBug(ClusterState& state, Boot boot, uint32_t number) {
  const auto found = std::ranges::find_if(
      state.bugs, [&](const Bug& bug) { return bug.boot == boot && bug.number == number; });
  return found == state.bugs.end() ? nullptr : &*found;
}

// Returns true if the nodes that bugs have cost are back or removed, and each shard has the
// replicas that it would have if no node were down.
bool IsWhole(const ClusterState& state) {
  for (const Bug& bug : state.bugs) {
    const NodeEntry* node = bug.repaired ? nullptr : state.FindNode(bug.node);
    if (node != nullptr && node->state == NodeState::kDown) return false;
  }
  const ReplicaNodes replica_nodes(state);
  for (size_t role = 0; role < state.roles.size(); ++role) {
    const ShardId first = state.FirstShardOf(role);
    const size_t hosts = std::ranges::count_if(state.nodes, [&](const NodeEntry& node) {
      return node.state != NodeState::kLeft && replica_nodes.TypesAt(node.boot, first) > 0;
    });
    for (const ShardEntry& shard :
         std::span(state.shards).subspan(first, state.roles[role].shards)) {
      const bool lacks = shard.isr.size() < std::min<size_t>(hosts, state.config.replicas);
      if (shard.state == ShardState::kNoPrimary || (shard.primary != 0 && lacks)) return false;
    }
  }
  return VotersAreWhole(state);
}

// Returns true if `boot` is the primary of a shard that could go on at once without it.
bool HoldsUpAShard(const ClusterState& state, Boot boot) {
  for (ShardId id = 0; id < state.shards.size(); ++id) {
    const ShardEntry& shard = state.shards[id];
    if (shard.primary == boot && shard.isr.size() > state.min_isr(id)) return true;
  }
  return false;
}

// Keeps the records within the limits of bug.h. The newest one always stays.
void DropOldBugs(std::vector<Bug>& bugs) {
  const auto unproven = [](const Bug& bug) { return !bug.is_proven(); };
  if (std::cmp_greater(std::ranges::count_if(bugs, unproven), kUnprovenCrashesMax))
    bugs.erase(std::ranges::find_if(bugs, unproven));
  if (bugs.size() > kBugsMax) {
    const auto older = std::span(bugs).first(bugs.size() - 1);
    auto dropped = std::ranges::find_if(older, &Bug::forgiven);
    if (dropped == older.end()) dropped = std::ranges::find_if(older, unproven);
    bugs.erase(bugs.begin() + (dropped == older.end() ? 0 : dropped - older.begin()));
  }
  size_t lists = 0;
  for (auto bug = bugs.rbegin(); bug != bugs.rend(); ++bug) {
    if (!bug->suspects.empty() && ++lists > kCrashesWithSuspectsMax) bug->suspects.clear();
  }
}

}  // namespace

// A node with a blocked worker still lives, and its other workers may serve. So it gives up its
// shards only if they can go on without it: each has another replica that can lead, and enough
// other nodes are up for the replicas that it needs. If the node is stuck, it is enough that they
// lose nothing.
absl::Status Change::CheckOthersTakeOver(const MarkDown& c) const {
  const ReplicaNodes replica_nodes(after_);
  for (ShardId id = 0; id < after_.shards.size(); ++id) {
    const ShardEntry& shard = after_.shards[id];
    if (!Contains(shard.isr, c.boot)) continue;
    const size_t others = shard.isr.size() - 1;
    const size_t hosts = std::ranges::count_if(after_.nodes, [&](const NodeEntry& node) {
      return node.boot != c.boot && node.state == NodeState::kUp &&
             replica_nodes.TypesAt(node.boot, id) > 0;
    });
    const bool heir = others > 0 || std::ranges::any_of(shard.elr, [&](ReplicaId replica) {
                        return replica_nodes.IsUp(replica) && !IsBlocked(after_, replica);
                      });
    const bool fine = c.grounds == MarkDown::Grounds::kStuck
                          ? !IsLastReplica(shard, replica_nodes, c.boot) || after_.IsDurable(id)
                          : heir && std::max(others, hosts) >= after_.min_isr(id);
    if (!fine) return Refused("shard ", id, " cannot go on without this node");
  }
  return absl::OkStatus();
}

Result Change::MarkDownForBug(const MarkDown& c) {
  const Bug& bug = *c.bug;
  if (bug.node != c.node || bug.boot != c.boot) return Invalid("the bug is of another process");
  NodeEntry* node = Find(c.node);
  const bool current = node != nullptr && node->boot == c.boot;
  const bool lives = current && node->alive();
  // The report of a crash is true however late it comes. That of a blocked worker may be outdated.
  if (!bug.is_crash()) {
    if (!current || node->readmissions != c.readmissions) {
      return Refused("node ", c.node, " has been restarted or let back in since");
    }
    // Shards that need the node must not keep the others there. So it is marked down once anyway,
    // and these shards call it back (Readmission).
    const bool once = c.grounds != MarkDown::Grounds::kStuck && HoldsUpAShard(after_, c.boot) &&
                      FindBug(after_, bug.boot, bug.number) == nullptr;
    if (absl::Status s = lives && !once ? CheckOthersTakeOver(c) : absl::OkStatus(); !s.ok()) {
      return s;
    }
  }
  if (lives) node->state = NodeState::kDown;
  if (lives && c.grounds == MarkDown::Grounds::kProofOfDeath) no_wait_ = c.boot;
  if (FindBug(after_, bug.boot, bug.number) != nullptr) {
    return lives ? Outcome::kChanged : Outcome::kAlreadySo;
  }
  Bug added = bug;
  added.version = before_.version + 1;
  added.repaired = added.forgiven = false;
  ConvictIfNamedBefore(added, after_.bugs);
  after_.bugs.push_back(std::move(added));
  DropOldBugs(after_.bugs);
  return Outcome::kChanged;
}

Result Change::operator()(const Forgive& c) {
  Bug* bug = FindBug(after_, c.boot, c.number);
  if (bug == nullptr || std::exchange(bug->forgiven, true)) return Outcome::kAlreadySo;
  // A process forgives its own blocks when they end. So this one has cost the process.
  if (!bug->is_crash() && after_.FindBoot(c.boot) == nullptr) bug->cause = "endless";
  return Outcome::kChanged;
}

bool IsBlocked(const ClusterState& state, Boot boot) {
  return std::ranges::any_of(state.bugs,
                             [boot](const Bug& bug) { return bug.boot == boot && !bug.forgiven; });
}

void NoteRepairs(ClusterState& state) {
  if (std::ranges::all_of(state.bugs, &Bug::repaired) || !IsWhole(state)) return;
  for (Bug& bug : state.bugs) bug.repaired = true;
}

}  // namespace troupe::apply
