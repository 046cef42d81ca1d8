#include "troupe/membership/map/cluster_state.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/index_memo.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {

const NodeEntry* ClusterState::FindNode(std::string_view name) const {
  auto at = std::lower_bound(nodes.begin(), nodes.end(), name,
                             [](const NodeEntry& n, std::string_view key) { return n.name < key; });
  return at != nodes.end() && at->name == name ? &*at : nullptr;
}

std::string_view ClusterState::MemoOf(std::string_view key) const {
  const auto found = std::ranges::find(memos, key, &Memo::key);
  return found == memos.end() ? std::string_view() : found->value;
}

const HostedType* ClusterState::FindType(uint64_t id) const {
  auto at = std::lower_bound(types.begin(), types.end(), id,
                             [](const HostedType& type, uint64_t key) { return type.id < key; });
  return at != types.end() && at->id == id ? &*at : nullptr;
}

size_t ClusterState::RoleOf(ShardId shard) const {
  size_t role = 0;
  for (ShardId end = 0; role + 1 < roles.size(); ++role) {
    end += roles[role].shards;
    if (shard < end) break;
  }
  return role;
}

size_t ClusterState::FindRole(const ShardSetKey& key) const {
  return static_cast<size_t>(std::ranges::find(roles, key, &RoleEntry::key) - roles.begin());
}

size_t ClusterState::RoleOfType(uint64_t type) const {
  const HostedType* known = FindType(type);
  return known == nullptr ? 0 : RoleOfType(*known);
}

size_t ClusterState::RoleOfType(const HostedType& type) const {
  const size_t role = FindRole(type.set_key());
  return role < roles.size() ? role : 0;
}

ShardId ClusterState::FirstShardOf(size_t role) const {
  ShardId first = 0;
  for (size_t i = 0; i < role; ++i) first += roles[i].shards;
  return first;
}

bool ClusterState::IsOnDisk() const { return std::ranges::any_of(roles, &RoleEntry::durable); }

const NodeEntry* ClusterState::FindBoot(Boot boot) const {
  for (const NodeEntry& node : nodes) {
    if (node.boot == boot && boot != 0) return &node;
  }
  return nullptr;
}

bool ClusterState::IsUp(Boot boot) const {
  const NodeEntry* node = FindBoot(boot);
  return node != nullptr && node->state == NodeState::kUp;
}

bool ClusterState::IsAlive(Boot boot) const {
  const NodeEntry* node = FindBoot(boot);
  return node != nullptr && node->alive();
}

bool ClusterState::IsBlocked(Boot boot) const {
  return std::ranges::any_of(bugs,
                             [boot](const Bug& bug) { return bug.boot == boot && !bug.forgiven; });
}

ClusterState Found(Id128 cluster, ClusterConfig config, std::vector<Founder> founders) {
  ClusterState state;
  state.version = founders.size();
  state.cluster = cluster;
  state.config = config;
  state.config.shards = std::max<uint32_t>(1, config.shards);
  state.config.replicas = std::clamp<uint32_t>(config.replicas, 1, kReplicasMax);
  state.format_level = std::ranges::min_element(founders, {}, &Founder::known_level)->known_level;
  Boot boot = 0;
  for (Founder& founder : founders) {
    NodeEntry node;
    node.name = std::move(founder.name);
    node.boot = ++boot;
    node.nonce = founder.nonce;
    node.build = founder.build;
    node.workers = founder.workers;
    node.known_level = founder.known_level;
    node.troupe_version = std::move(founder.troupe_version);
    node.addresses = std::move(founder.addresses);
    node.zone = std::move(founder.zone);
    node.roles = std::move(founder.roles);
    node.storage = founder.storage;
    node.types = IdsOf(founder.types);
    node.schema_ranks = SchemaRanksOf(founder.types);
    state.nodes.push_back(std::move(node));
    TakeTypes(state, founder.types);
  }
  std::ranges::sort(state.nodes, {}, &NodeEntry::name);
  std::vector<RoleEntry> sets;
  for (const HostedType& type : state.types) sets.push_back(ShardSetOf(type));
  if (sets.empty()) sets.push_back({kDefaultRole});
  std::ranges::sort(sets, {}, [](const RoleEntry& set) {
    return std::pair(set.name != kDefaultRole, set.key());
  });
  for (const RoleEntry& set : sets) AddRole(state, set);
  for (size_t i = 0; i < founders.size(); ++i) NoteIndexesOf(i + 1, founders[i].types, state);
  state.voters = WantedVoters(state);
  RaiseMinIsr(state);
  return state;
}

namespace {

std::string ListVoters(const std::vector<VoterId>& voters) {
  return absl::StrJoin(voters, ",",
                       [](std::string* out, const VoterId& v) { absl::StrAppend(out, v.node); });
}

struct Describer {
  std::string operator()(const Join& c) const {
    return absl::StrCat("Join ", c.node, " nonce ", c.nonce.ToString(), " replaces boot ",
                        c.replaces);
  }
  std::string operator()(const MarkDown& c) const {
    const char* grounds = c.grounds == MarkDown::Grounds::kProofOfDeath ? "proof" : "evidence";
    return absl::StrCat("MarkDown ", c.node, " boot ", c.boot, " readmissions ", c.readmissions,
                        " by ", grounds, c.bug ? absl::StrCat(" for a bug in ", c.bug->place) : "");
  }
  std::string operator()(const Forgive& c) const {
    return absl::StrCat("Forgive bug ", c.number, " of boot ", c.boot);
  }
  std::string operator()(const AddOutline& c) const {
    return absl::StrCat("AddOutline of type ", absl::Hex(c.type));
  }
  std::string operator()(const Readmit& c) const {
    return absl::StrCat("Readmit ", c.node, " boot ", c.boot, " readmissions ", c.readmissions);
  }
  std::string operator()(const AlterIsr& c) const {
    return absl::StrCat("AlterIsr shard ", c.shard, " epoch ", c.epoch, " isr_version ",
                        c.isr_version, " to {", absl::StrJoin(c.isr, ","), "}");
  }
  std::string operator()(const AddLearner& c) const {
    return absl::StrCat("AddLearner shard ", c.shard, " epoch ", c.epoch, " replica ", c.replica);
  }
  std::string operator()(const RemoveLearner& c) const {
    return absl::StrCat("RemoveLearner shard ", c.shard, " epoch ", c.epoch, " replica ",
                        c.replica);
  }
  std::string operator()(const MovePrimary& c) const {
    return absl::StrCat("MovePrimary shard ", c.shard, " epoch ", c.epoch, " from ", c.from, " to ",
                        c.to);
  }
  std::string operator()(const Drain& c) const {
    return absl::StrCat("Drain ", c.node, " boot ", c.boot, c.will_return ? " for a while" : "");
  }
  std::string operator()(const EndGrace& c) const {
    return absl::StrCat("EndGrace ", c.node, " boot ", c.boot, " readmissions ", c.readmissions);
  }
  std::string operator()(const ReportDisk& c) const {
    return absl::StrCat("ReportDisk ", c.node, " boot ", c.boot, c.is_low ? " low" : " has room");
  }
  std::string operator()(const SetMemo& c) const { return absl::StrCat("SetMemo ", c.key); }
  std::string operator()(const RaiseLevel& c) const {
    return absl::StrCat("RaiseLevel to ", c.level);
  }
  std::string operator()(const Leave& c) const {
    return absl::StrCat("Leave ", c.node, " boot ", c.boot);
  }
  std::string operator()(const RemoveNode& c) const {
    return absl::StrCat("RemoveNode ", c.node, " boot ", c.boot, " readmissions ", c.readmissions,
                        c.grounds == RemoveNode::Grounds::kOperator ? " by an operator" : "");
  }
  std::string operator()(const Recover& c) const {
    return absl::StrCat("Recover shard ", c.shard, " lineage ", c.lineage);
  }
  std::string operator()(const DeclareLost& c) const {
    return absl::StrCat("DeclareLost shard ", c.shard, " lineage ", c.lineage, " epoch ", c.epoch);
  }
  std::string operator()(const ReportFork& c) const {
    return absl::StrCat("ReportFork shard ", c.shard, " epoch ", c.epoch, " replica ", c.replica);
  }
  std::string operator()(const SettleFork& c) const {
    return absl::StrCat("SettleFork shard ", c.shard, " for replica ", c.keep);
  }
  std::string operator()(const SkipVersions& c) const {
    return absl::StrCat("SkipVersions to above ", c.above);
  }
  std::string operator()(const SetPendingVoters& c) const {
    return absl::StrCat("SetPendingVoters ", ListVoters(c.from), " to ", ListVoters(c.to));
  }
  std::string operator()(const AdoptPendingVoters& c) const {
    return absl::StrCat("AdoptPendingVoters ", ListVoters(c.pending));
  }
  std::string operator()(const SetConfig& c) const {
    return absl::StrCat("SetConfig replicas ", c.replicas, " min_isr ", c.min_isr_setting);
  }
};

}  // namespace

std::string Describe(const Command& command) { return std::visit(Describer{}, command); }

std::string Describe(const RoleEntry& shard_set) {
  return absl::StrCat(shard_set.name, shard_set.durable ? ", durable" : "",
                      shard_set.starts_empty ? ", starts empty" : "");
}

size_t CountUp(const ClusterState& state) {
  return static_cast<size_t>(std::ranges::count(state.nodes, NodeState::kUp, &NodeEntry::state));
}

std::vector<std::string> AddressesOfNodes(const ClusterState& state, std::string_view but) {
  std::vector<std::string> addresses;
  for (const NodeEntry& node : state.nodes) {
    if (node.name != but && !node.addresses.empty()) addresses.push_back(node.addresses.front());
  }
  return addresses;
}

const char* Name(NodeState state) {
  switch (state) {
    case NodeState::kUp:
      return "up";
    case NodeState::kDraining:
      return "draining";
    case NodeState::kDown:
      return "down";
    case NodeState::kLeft:
      return "left";
  }
  return "?";
}

}  // namespace troupe
