#include "troupe/membership/map/hosted_types.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/outline.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/stored_types.h"

namespace troupe {
namespace {

constexpr size_t kListed = 6;      // How many names an error message lists.
constexpr size_t kNameShown = 48;  // How many bytes of a name an error message shows.

bool IsPlainlyKept(const HostedType& type) { return !type.durable && !type.starts_empty; }

// Returns a text like "gpu, durable", which is empty for a type without a role and annotations.
std::string HowKept(const HostedType& type) {
  const std::string set = Describe(ShardSetOf(type));
  return type.role != kDefaultRole ? set : set.substr(std::min(set.size(), type.role.size() + 2));
}

std::string Shown(std::string_view name) {
  return name.size() <= kNameShown ? std::string(name)
                                   : absl::StrCat(std::string(name.substr(0, kNameShown)), "...");
}

std::string List(const std::vector<std::string>& names) {
  std::string out;
  for (size_t i = 0; i < std::min(names.size(), kListed); ++i) {
    absl::StrAppend(&out, out.empty() ? "" : ", ", Shown(names[i]));
  }
  if (names.size() > kListed) absl::StrAppend(&out, " and ", names.size() - kListed, " more");
  return out;
}

std::string HexId(uint64_t id) { return absl::StrFormat("@0x%016x", id); }

absl::Status DoesNotFit(const ClusterState& state, std::string_view name,
                        const std::vector<HostedType>& types,
                        const std::vector<const NodeEntry*>& others) {
  std::vector<std::string> names;
  for (const NodeEntry* other : others) names.push_back(other->name);
  const bool roles = std::any_of(types.begin(), types.end(),
                                 [](const HostedType& type) { return type.role != kDefaultRole; });
  const bool plain = std::ranges::all_of(types, IsPlainlyKept);
  const char* of_a_role = !plain  ? " (compared for each role, and for each way of keeping state)"
                          : roles ? " (compared for each role)"
                                  : "";
  const std::string one = Shown(others.front()->name);
  const std::string node = Shown(name);
  return absl::InvalidArgumentError(
      absl::StrCat("node ", node, " hosts ", ListTypes(types), ", but node ", one, " hosts ",
                   ListTypes(TypesOf(state, *others.front())),
                   ", and of two nodes in a cluster, one must host all types of the other",
                   of_a_role, ". Start ", node, " with the same program as ", one,
                   ", or in a cluster of its own (with another --join, or without). A renamed "
                   "interface must keep its id, which `troupe status --json` shows. Nodes with "
                   "which it does not fit: ",
                   List(names)));
}

absl::Status HasOtherRole(const HostedType& type, const HostedType& known, std::string_view name) {
  return absl::InvalidArgumentError(absl::StrCat(
      "node ", Shown(name), " hosts ", Shown(type.name), " in role ", Shown(type.role),
      ", but in this cluster its actors are in the shards of role ", Shown(known.role),
      ": the role of a type cannot change; give the interface in the new role a new id"));
}

absl::Status IsOtherwiseKept(const HostedType& type, const HostedType& known,
                             std::string_view name) {
  const char* const cause =
      type.durable == known.durable ? ""
      : known.durable ? ". A type is durable only on a node with --data-dir, and without "
                        "the option memory_only"
                      : ". With --data-dir, every type without the option memory_only is durable";
  return absl::InvalidArgumentError(absl::StrCat(
      "node ", Shown(name), " hosts ", ListTypes({type}), ", but this cluster has ",
      ListTypes({known}), cause,
      ". In a cluster, how a type is kept cannot be changed; make a backup, and restore it into a "
      "new cluster"));
}

bool Names(const NodeEntry& node, uint64_t type) {
  return std::binary_search(node.types.begin(), node.types.end(), type);
}

// A rank has RankOf() of the outline, and in these bits one more than the number of fields and
// enumerants that calls can contain. They are zero in the ranks that 1.0.0-rc.1 has computed.
constexpr int kCallRankShift = 16;
constexpr uint64_t kCallRankBits = uint64_t{0xffff} << kCallRankShift;

uint64_t RankOfCalls(std::string_view outline) {
  const OutlineParts parts = OutlineParts::Parse(outline);
  std::vector<std::string> types;
  for (const auto& [use, type] : parts.roots) {
    if (use.starts_with("interface ")) types.push_back(type);
  }
  if (types.empty()) return 0;
  uint64_t count = 1;
  for (std::set<const OutlineParts::Declaration*> seen; !types.empty();) {
    std::string type = std::move(types.back());
    types.pop_back();
    const auto* found = parts.Find(type.erase(0, type.find_first_not_of('*')));
    if (found == nullptr || !seen.insert(found).second) continue;
    count += found->items.size();
    for (const auto& [number, item] : found->items)
      types.insert(types.end(), item.types.begin(), item.types.end());
  }
  return std::min<uint64_t>(count, 0xffff) << kCallRankShift;
}

// A node that does not host the type is older than one that does.
bool IsOlderRank(std::optional<uint64_t> one, std::optional<uint64_t> other) {
  if (!one || !other) return one < other;
  const bool both_count_calls = (*one & kCallRankBits) != 0 && (*other & kCallRankBits) != 0;
  const uint64_t compared = both_count_calls ? UINT64_MAX : ~kCallRankBits;
  return (*one & compared) < (*other & compared);
}

// Returns nothing if the node does not host the type.
std::optional<uint64_t> SchemaRankAt(const NodeEntry& node, uint64_t type) {
  const auto at = std::ranges::lower_bound(node.types, type);
  if (at == node.types.end() || *at != type) return std::nullopt;
  const auto index = static_cast<size_t>(at - node.types.begin());
  return index < node.schema_ranks.size() ? node.schema_ranks[index] : 0;
}

absl::Status CheckRoomForRoles(const ClusterState& state, std::string_view name,
                               const std::vector<HostedType>& types) {
  std::set<ShardSetKey> fresh;
  for (const HostedType& type : types) {
    if (state.FindRole(type.set_key()) == state.roles.size()) fresh.insert(type.set_key());
  }
  const size_t roles = state.roles.size() + fresh.size();
  const size_t shards = state.shards.size() + fresh.size() * state.config.shards;
  if (roles <= kRolesMax && (fresh.empty() || shards <= kShardsMax)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("with node ", Shown(name), " there would be ", roles,
                   " shard sets (for each role, one for each way of keeping state) with ", shards,
                   " shards, expected at most ", kRolesMax, " and ", kShardsMax));
}

}  // namespace

std::vector<uint64_t> IdsOf(const std::vector<HostedType>& types) {
  std::vector<uint64_t> ids;
  for (const HostedType& type : types) ids.push_back(type.id);
  return ids;
}

std::vector<uint64_t> SchemaRanksOf(const std::vector<HostedType>& types) {
  std::vector<uint64_t> ranks;
  for (const HostedType& type : types)
    ranks.push_back(RankOf(type.outline.text()) | RankOfCalls(type.outline.text()));
  while (!ranks.empty() && ranks.back() == 0) ranks.pop_back();
  return ranks;
}

bool HasOlderSchema(const NodeEntry& node, const NodeEntry& other) {
  if (node.schema_ranks == other.schema_ranks && node.types == other.types) return false;
  return std::ranges::any_of(node.types, [&](uint64_t type) {
    return IsOlderRank(SchemaRankAt(node, type), SchemaRankAt(other, type));
  });
}

const NodeEntry* FindNodeWithNewestSchema(const ClusterState& state, uint64_t type) {
  const NodeEntry* best = nullptr;
  for (const NodeEntry& node : state.nodes) {
    const auto rank = SchemaRankAt(node, type);
    if (node.state != NodeState::kUp || !rank) continue;
    if (best == nullptr || IsOlderRank(SchemaRankAt(*best, type), rank)) best = &node;
  }
  // A node that drains still takes calls by JSON, and must not judge them by its older schema.
  const auto is_older = [&](const NodeEntry& node) {
    const auto rank = SchemaRankAt(node, type);
    return node.alive() && rank && IsOlderRank(rank, SchemaRankAt(*best, type));
  };
  return best != nullptr && std::ranges::any_of(state.nodes, is_older) ? best : nullptr;
}

std::vector<uint64_t> OutdatedTypesOf(const ClusterState& state, std::string_view name) {
  std::vector<uint64_t> outdated;
  const auto node = std::ranges::find(state.nodes, name, &NodeEntry::name);
  if (node == state.nodes.end()) return outdated;
  for (const uint64_t type : node->types) {
    const auto own = SchemaRankAt(*node, type);
    const auto is_newer = [&](const NodeEntry& other) {
      return other.state != NodeState::kLeft && IsOlderRank(own, SchemaRankAt(other, type));
    };
    if (std::ranges::any_of(state.nodes, is_newer)) outdated.push_back(type);
  }
  return outdated;
}

// The replica must not have an older schema of any other type, or else two nodes could pass the
// shard back and forth.
ReplicaId FindNewerReplica(const ClusterState& state, ShardId shard, uint64_t type) {
  const NodeEntry* primary = state.FindBoot(state.shards[shard].primary);
  if (primary == nullptr) return 0;
  const NodeEntry* best = primary;
  const ReplicaNodes replica_nodes(state);
  for (ReplicaId replica : state.shards[shard].isr) {
    const NodeEntry* node = state.FindBoot(replica);
    if (node == nullptr || node->state != NodeState::kUp || state.IsBlocked(replica)) continue;
    if (replica_nodes.KeepsCrashing(replica)) continue;
    if (IsOlderRank(SchemaRankAt(*best, type), SchemaRankAt(*node, type)) &&
        !HasOlderSchema(*node, *primary))
      best = node;
  }
  return best == primary ? 0 : best->boot;
}

std::vector<HostedType> TypesOf(const ClusterState& state, const NodeEntry& node) {
  std::vector<HostedType> types;
  for (uint64_t id : node.types) {
    const HostedType* known = state.FindType(id);
    types.push_back(known != nullptr ? *known : HostedType{id, HexId(id)});
  }
  return types;
}

bool Fit(const std::vector<HostedType>& a, const std::vector<HostedType>& b) {
  using ByShardSet = std::map<ShardSetKey, std::vector<uint64_t>>;
  auto by_shard_set = [](const std::vector<HostedType>& types) {
    ByShardSet out;
    for (const HostedType& type : types) out[type.set_key()].push_back(type.id);
    return out;
  };
  const ByShardSet ours = by_shard_set(a), theirs = by_shard_set(b);
  return std::all_of(ours.begin(), ours.end(), [&](const auto& shard_set) {
    const auto other = theirs.find(shard_set.first);
    if (other == theirs.end()) return true;
    const auto &x = shard_set.second, &y = other->second;
    return std::includes(x.begin(), x.end(), y.begin(), y.end()) ||
           std::includes(y.begin(), y.end(), x.begin(), x.end());
  });
}

absl::Status CheckTypes(std::string_view node, const std::vector<HostedType>& types) {
  if (types.size() > kTypesMax) {
    return absl::InvalidArgumentError(absl::StrCat("node ", Shown(node), " hosts ", types.size(),
                                                   " types, expected at most ", kTypesMax));
  }
  for (size_t i = 0; i < types.size(); ++i) {
    const HostedType& type = types[i];
    if (type.name.empty() || type.name.size() > kTextBytesMax) {
      return absl::InvalidArgumentError(absl::StrCat("type ", HexId(type.id), " has a name of ",
                                                     type.name.size(), " bytes, expected 1..",
                                                     kTextBytesMax));
    }
    if (type.role.empty() || type.role.size() > kTextBytesMax) {
      return absl::InvalidArgumentError(absl::StrCat("type ", Shown(type.name), " has a role of ",
                                                     type.role.size(), " bytes, expected 1..",
                                                     kTextBytesMax));
    }
    if (i > 0 && types[i - 1].id >= type.id) {
      return absl::InvalidArgumentError(
          absl::StrCat("the types of node ", Shown(node), " are not sorted by id"));
    }
  }
  return CheckOutlineBytes(types);
}

absl::Status CheckStorage(std::string_view node, const std::vector<HostedType>& types,
                          const Id128& storage) {
  std::vector<HostedType> durable;
  std::copy_if(types.begin(), types.end(), std::back_inserter(durable),
               [](const HostedType& type) { return type.durable; });
  if (durable.empty() || !storage.IsZero()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("node ", Shown(node), " hosts ", ListTypes(durable),
                   ", but has no data directory for their state: start it with --data-dir"));
}

absl::Status CheckFits(const ClusterState& state, std::string_view name,
                       const std::vector<HostedType>& types) {
  for (const HostedType& type : types) {
    const HostedType* known = state.FindType(type.id);
    if (known == nullptr) continue;
    if (known->role != type.role) return HasOtherRole(type, *known, name);
    if (ShardSetOf(*known) != ShardSetOf(type)) return IsOtherwiseKept(type, *known, name);
  }
  std::vector<const NodeEntry*> unfit;
  for (const NodeEntry& other : state.nodes) {
    if (other.name == name || !other.alive()) continue;
    if (!Fit(types, TypesOf(state, other))) unfit.push_back(&other);
  }
  if (!unfit.empty()) return DoesNotFit(state, name, types, unfit);
  if (absl::Status s = CheckOutlines(state, name, types); !s.ok()) return s;
  if (absl::Status s = CheckRoomForRoles(state, name, types); !s.ok()) return s;
  // All types that the nodes of the cluster would host if node `name` were one of them.
  std::vector<uint64_t> named = IdsOf(types);
  for (const NodeEntry& other : state.nodes) {
    if (other.name == name || other.state == NodeState::kLeft) continue;
    std::vector<uint64_t> both;
    std::set_union(named.begin(), named.end(), other.types.begin(), other.types.end(),
                   std::back_inserter(both));
    named = std::move(both);
  }
  if (named.size() <= kTypesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("with node ", Shown(name), " the nodes host ",
                                                 named.size(), " types, expected at most ",
                                                 kTypesMax));
}

absl::Status CheckFits(const ClusterState& state, const NodeEntry& node) {
  return CheckFits(state, node.name, TypesOf(state, node));
}

void TakeTypes(ClusterState& state, const std::vector<HostedType>& types) {
  for (const HostedType& type : types) {
    auto at = std::lower_bound(state.types.begin(), state.types.end(), type.id,
                               [](const HostedType& t, uint64_t id) { return t.id < id; });
    if (at != state.types.end() && at->id == type.id) {
      at->name = type.name;
      at->retired = false;
      auto both = MergeOutlines(at->outline.text(), type.outline.text());
      if (both.ok() && *both != at->outline.text()) at->outline = SharedOutline(*std::move(both));
    } else {
      state.types.insert(at, type);
    }
  }
  if (state.types.size() <= kTypesMax) return;
  std::erase_if(state.types, [&](const HostedType& type) {
    return std::none_of(state.nodes.begin(), state.nodes.end(), [&](const NodeEntry& node) {
      return node.state != NodeState::kLeft && Names(node, type.id);
    });
  });
}

void TakeTypesAndShardSets(ClusterState& state, const std::vector<HostedType>& types) {
  TakeTypes(state, types);
  for (const HostedType& type : types) AddRole(state, ShardSetOf(type));
}

std::string ListTypes(const std::vector<HostedType>& types) {
  std::vector<std::string> names;
  for (const HostedType& type : types) {
    const std::string how = HowKept(type);
    names.push_back(how.empty() ? type.name : absl::StrCat(type.name, " (", how, ")"));
  }
  std::sort(names.begin(), names.end());
  return names.empty() ? "nothing" : List(names);
}

std::string ListHostingNodes(const ClusterState& state, uint64_t type) {
  std::vector<std::string> names;
  for (const NodeEntry& node : state.nodes) {
    if (node.alive() && Names(node, type)) names.push_back(node.name);
  }
  return List(names);
}

absl::Status ValidateTypes(const ClusterState& state) {
  if (absl::Status s = CheckTypes("the table", state.types); !s.ok()) return s;
  for (const HostedType& type : state.types) {
    if (state.FindRole(type.set_key()) == state.roles.size()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "type ", type.name, " is of role ", Describe(ShardSetOf(type)), ", which has no shards"));
    }
  }
  for (const NodeEntry& node : state.nodes) {
    auto wrong = std::adjacent_find(node.types.begin(), node.types.end(), std::greater_equal<>());
    if (wrong != node.types.end()) {
      return absl::InvalidArgumentError(
          absl::StrCat("the types of node ", node.name, " are not sorted or have duplicates"));
    }
    if (node.state == NodeState::kLeft) continue;
    for (uint64_t id : node.types) {
      if (state.FindType(id) != nullptr) continue;
      return absl::InvalidArgumentError(absl::StrCat("node ", node.name, " hosts type ", HexId(id),
                                                     ", which is not in the table"));
    }
    absl::Status kept = CheckStorage(node.name, TypesOf(state, node), node.storage);
    if (!kept.ok()) return kept;
  }
  return absl::OkStatus();
}

}  // namespace troupe
