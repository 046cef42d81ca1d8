// Apply() changes the cluster map as a command says. This file has the commands about voters and
// settings.
#include "troupe/membership/map/apply.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "troupe/membership/map/apply_change.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/shard_rules.h"
#include "troupe/membership/map/stored_types.h"

namespace troupe {
namespace apply {

Result Change::operator()(const SetPendingVoters& c) {
  bool sorted = std::adjacent_find(c.to.begin(), c.to.end(), std::greater_equal<>()) == c.to.end();
  if (c.to.empty() || c.to.size() > kVotersMax || !sorted) {
    return Invalid("the voters wanted are not a sorted set of 1..", kVotersMax);
  }
  if (after_.pending == c.to) return Outcome::kAlreadySo;
  if (!after_.pending.empty()) return Refused("another change of voters is under way");
  if (after_.voters == c.to) return Outcome::kAlreadySo;
  if (after_.voters != c.from) return Refused("the voters are not those expected");
  for (const VoterId& voter : c.to) {
    if (std::binary_search(c.from.begin(), c.from.end(), voter)) continue;
    const NodeEntry* node = after_.FindNode(voter.node);
    if (node == nullptr || node->state != NodeState::kUp || VoterOf(*node) != voter) {
      return Refused("the new voter on ", voter.node,
                     " is no current process of a node that is up");
    }
  }
  after_.pending = c.to;
  return Outcome::kChanged;
}

Result Change::operator()(const AdoptPendingVoters& c) {
  if (c.pending.empty()) return Invalid("no voters to adopt are named");
  if (after_.pending.empty() && after_.voters == c.pending) return Outcome::kAlreadySo;
  if (after_.pending != c.pending) return Refused("the pending voters are not those expected");
  after_.voters = std::exchange(after_.pending, {});
  return Outcome::kChanged;
}

Result Change::operator()(const SetConfig& c) {
  ClusterConfig wanted = after_.config;
  if (c.replicas != 0) wanted.replicas = c.replicas;
  if (c.min_isr_setting != 0) wanted.min_isr_setting = c.min_isr_setting;
  if (wanted.replicas > kReplicasMax || wanted.min_isr_setting > wanted.replicas) {
    return Invalid("expected min_isr <= replicas <= ", kReplicasMax, ", got ",
                   wanted.min_isr_setting, " and ", wanted.replicas);
  }
  if (wanted == after_.config) return Outcome::kAlreadySo;
  after_.config = wanted;
  // A lower minimum of in-sync replicas (min_isr) takes effect at once, a higher one only when
  // enough replicas are in sync.
  LowerMinIsr(after_);
  return Outcome::kChanged;
}

Result Change::operator()(const AddOutline& c) {
  const auto type = std::ranges::find(after_.types, c.type, &HostedType::id);
  if (type == after_.types.end()) return Refused("there is no type ", absl::Hex(c.type));
  auto both = OutlineAfterRestore(*type, c.outline);
  if (!both.ok()) return both.status();
  if (*both == type->outline) return Outcome::kAlreadySo;
  type->outline = *std::move(both);
  if (absl::Status s = CheckOutlineBytes(after_.types); !s.ok()) return s;
  return Outcome::kChanged;
}

}  // namespace apply

namespace {

std::optional<ShardId> ShardOf(const Command& command) {
  return std::visit(
      [](const auto& c) -> std::optional<ShardId> {
        if constexpr (requires { c.shard; }) return c.shard;
        return std::nullopt;
      },
      command);
}

// A command about one shard changes no node, so the rules still hold for all other shards.
apply::Result ChangeShard(ClusterState& state, ShardId id, const Command& command) {
  const ShardEntry before = state.shards[id];
  const apply::Result outcome = std::visit(apply::Change(state, state), command);
  if (outcome == apply::Result(apply::Outcome::kChanged)) {
    UpdateShard(id, before, state);
  } else {
    state.shards[id] = before;
  }
  return outcome;
}

// A replica that an earlier command has removed still has all answered calls, because no primary
// has seen that map (P3.7). UpdateShards() removes it again, unless the shard now has too few
// others.
void KeepElectable(const ClusterState& base, ClusterState& state) {
  for (ShardId id = 0; id < base.shards.size(); ++id) {
    const ShardEntry& was = base.shards[id];
    ShardEntry& shard = state.shards[id];
    if (shard.lineage == was.lineage && shard.state != ShardState::kLost && shard != was)
      shard.elr = Union(shard.elr, Difference(Union(was.isr, was.elr), shard.isr));
  }
}

apply::Result ChangeMap(const ClusterState& base, ClusterState& state, const Command& command) {
  ClusterState after = state;
  apply::Change change(state, after);
  const apply::Result outcome = std::visit(change, command);
  if (outcome != apply::Result(apply::Outcome::kChanged)) return outcome;
  KeepElectable(base, after);
  UpdateShards(state, after, change.no_wait());
  state = std::move(after);
  return outcome;
}

}  // namespace

absl::Status ApplyInPlace(const ClusterState& base, ClusterState& state, const Command& command) {
  if (state.version == 0) return apply::Refused("there is no value yet to apply a command to");
  const std::optional<ShardId> shard = ShardOf(command);
  const apply::Result outcome = shard && *shard < state.shards.size()
                                    ? ChangeShard(state, *shard, command)
                                    : ChangeMap(base, state, command);
  if (!outcome.ok() || *outcome == apply::Outcome::kAlreadySo) return outcome.status();
  RaiseMinIsr(state);
  apply::NoteRepairs(state);
  ++state.version;
  return absl::OkStatus();
}

absl::StatusOr<Applied> Apply(const ClusterState& state, const Command& command) {
  Applied applied{state, false};
  if (auto status = ApplyInPlace(state, applied.state, command); !status.ok()) return status;
  applied.changed = applied.state.version != state.version;
  return applied;
}

}  // namespace troupe
