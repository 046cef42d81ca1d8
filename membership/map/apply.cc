#include "troupe/membership/map/apply.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/membership/map/history.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/index_memo.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/membership_mutations.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/removal.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/membership/map/shard_rules.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// The result of a command that is not refused: the map already showed the command's effect, or was
// changed.
enum class Effect { kAlreadySo, kChanged };
using Result = absl::StatusOr<Effect>;

template <typename... Words>
absl::Status Refused(const Words&... words) {
  return absl::FailedPreconditionError(absl::StrCat(words...));
}
template <typename... Words>
absl::Status Invalid(const Words&... words) {
  return absl::InvalidArgumentError(absl::StrCat(words...));
}

// A proposer of 1.0.0-rc.1 counts more fields into a rank. So the nodes that it has let in during
// an upgrade would pass for newer than the last one, and keep all primaries.
void ShareRanksWithinBuild(const NodeEntry& joined, ClusterState& map) {
  if (map.format_level > 1 || joined.build == 0) return;
  for (NodeEntry& node : map.nodes) {
    if (node.build == joined.build && node.types == joined.types)
      node.schema_ranks = joined.schema_ranks;
  }
}

// Applies one command to `after_`, which starts as a copy of the old map `before_`. For a command
// about one shard, both may be the same object.
//
// Each operator() makes only the change that its command asks for. UpdateShards() (shard_rules.h)
// then works out the consequences for all shards. An operator() that fails may leave `after_` half
// changed, because the caller then discards the change.
class MapChange {
 public:
  MapChange(const ClusterState& before, ClusterState& after) : before_(before), after_(after) {}

  Result operator()(const Join& c);
  Result operator()(const MarkDown& c);
  Result operator()(const Readmit& c);
  Result operator()(const AlterIsr& c);
  Result operator()(const AddLearner& c);
  Result operator()(const RemoveLearner& c);
  Result operator()(const MovePrimary& c);
  Result operator()(const Drain& c);
  Result operator()(const EndGrace& c);
  Result operator()(const ReportDisk& c);
  Result operator()(const Leave& c);
  Result operator()(const RemoveNode& c);
  Result operator()(const Recover& c);
  Result operator()(const DeclareLost& c);
  Result operator()(const SetPendingVoters& c);
  Result operator()(const AdoptPendingVoters& c);
  Result operator()(const SetConfig& c);
  Result operator()(const Forgive& c);
  Result operator()(const AddOutline& c);
  Result operator()(const RaiseLevel& c);
  Result operator()(const SetMemo& c);
  Result operator()(const ReportFork& c);
  Result operator()(const SettleFork& c);
  Result operator()(const SkipVersions& c);

  // Returns the process that the command has proven dead, or 0. Its leases are void (P4.3).
  Boot no_wait() const { return no_wait_; }

 private:
  NodeEntry* Find(const std::string& name);
  // Returns the node's entry if `boot` is the node's current boot number, else an error.
  absl::StatusOr<NodeEntry*> FindCurrent(const std::string& name, Boot boot);
  // Like FindCurrent(), but the node must also be marked down, with this readmission count.
  absl::StatusOr<NodeEntry*> FindDown(const std::string& name, Boot boot, uint64_t readmissions);
  // Returns the shard if it exists, is in `epoch` and has a primary, else an error.
  absl::StatusOr<ShardEntry*> FindActive(ShardId id, Epoch epoch);
  absl::StatusOr<ShardEntry*> FindShard(ShardId id);
  absl::Status CheckLosesNothing(const NodeEntry& node) const;
  absl::Status CheckOthersTakeOver(const MarkDown& c) const;
  Result MarkDownForBug(const MarkDown& c);
  void RenameOnDisk(ReplicaId old, ReplicaId next, uint64_t time_ms);
  void ForgetOldestLeft(Boot but);

  const ClusterState& before_;
  ClusterState& after_;
  Boot no_wait_ = 0;
};

// ---- Commands about nodes

bool TextsFit(const std::vector<std::string>& texts, size_t count_max) {
  return texts.size() <= count_max &&
         std::all_of(texts.begin(), texts.end(),
                     [](const std::string& t) { return t.size() <= kTextBytesMax; });
}

absl::Status CheckSizes(const Join& c) {
  if (c.node.empty() || c.node.size() > kTextBytesMax || c.zone.size() > kTextBytesMax) {
    return Invalid("a node name has 1..", kTextBytesMax, " bytes and a zone at most that, got ",
                   c.node.size(), " and ", c.zone.size());
  }
  if (!TextsFit(c.addresses, kAddressesMax) || !TextsFit(c.roles, kRolesMax)) {
    return Invalid("a node has at most ", kAddressesMax, " addresses and ", kRolesMax,
                   " roles of at most ", kTextBytesMax, " bytes");
  }
  if (!TextsFit(c.retires, kTypesMax))
    return Invalid("a node retires at most ", kTypesMax, " types");
  if (c.nonce.IsZero()) return Invalid("node ", c.node, " joins without a nonce");
  if (absl::Status s = CheckTypes(c.node, c.types); !s.ok()) return s;
  return CheckStorage(c.node, c.types, c.storage);
}

// Checks that a new process may join in place of the old process that `node` describes. The new
// process must hold the lock of the node's data directory in two cases: if the old process is still
// `up` or draining, and if it is marked down and the new one claims its storage.
absl::Status CheckReplaces(const Join& c, const NodeEntry& node, bool keeps_storage) {
  if (c.holds_data_lock) return absl::OkStatus();
  if (node.alive()) {
    return absl::PermissionDeniedError(absl::StrCat("node ", c.node, " boot ", node.boot, " is ",
                                                    Name(node.state),
                                                    "; without its data lock it is not replaced"));
  }
  // The new process has the same storage id as the old one, but not the lock of the data directory.
  // So it runs on a copy of this directory. If it joined, the cluster would take the copied
  // directory for the node's storage, and would ignore the shard replicas in the original one.
  if (keeps_storage && node.state == NodeState::kDown) {
    return absl::PermissionDeniedError(
        absl::StrCat("node ", c.node, " boot ", node.boot, " has storage ", c.storage.ToString(),
                     "; without its data lock that is not taken over"));
  }
  return absl::OkStatus();
}

bool Rename(ReplicaSet& set, ReplicaId old, ReplicaId next) {
  if (!Contains(set, old)) return false;
  Erase(set, old);
  Insert(set, next);
  return true;
}

NodeEntry* MapChange::Find(const std::string& name) {
  return const_cast<NodeEntry*>(after_.FindNode(name));
}

absl::StatusOr<NodeEntry*> MapChange::FindCurrent(const std::string& name, Boot boot) {
  NodeEntry* node = Find(name);
  if (node == nullptr) return absl::NotFoundError(absl::StrCat("there is no node ", name));
  if (node->boot != boot) {
    return Refused("node ", name, " has boot ", node->boot, ", expected ", boot);
  }
  return node;
}

absl::StatusOr<NodeEntry*> MapChange::FindDown(const std::string& name, Boot boot,
                                               uint64_t readmissions) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(name, boot);
  if (!found.ok()) return found;
  const NodeEntry& node = **found;
  if (node.state == NodeState::kDown && node.readmissions == readmissions) return found;
  return Refused("node ", name, " is ", Name(node.state), " with the readmission count ",
                 node.readmissions, ", expected marked down with ", readmissions);
}

Result MapChange::operator()(const Join& c) {
  if (absl::Status s = CheckSizes(c); !s.ok()) return s;
  NodeEntry* node = Find(c.node);
  if (node != nullptr && node->nonce == c.nonce) return Effect::kAlreadySo;
  Boot current = node == nullptr ? 0 : node->boot;
  if (current != c.replaces && !Mutated(kReplacesAnyBoot)) {
    return Refused("node ", c.node, " has boot ", current, ", the new process replaces ",
                   c.replaces);
  }
  const bool same_storage = node != nullptr && !node->storage.IsZero() &&
                            (node->storage == c.storage || node->storage == c.former_storage);
  if (node != nullptr) {
    const bool keeps = same_storage && !Mutated(kRenameWithoutLock);
    if (absl::Status s = CheckReplaces(c, *node, keeps); !s.ok()) return s;
  }
  for (const NodeEntry& other : after_.nodes) {
    bool shares = !c.storage.IsZero() && other.storage == c.storage && other.name != c.node;
    if (shares && other.alive()) {
      return Refused("storage ", c.storage.ToString(), " is in use by node ", other.name);
    }
  }
  if (c.disk_is_damaged && CountLastReplicas(after_, current, Kept::kOnDisk) > 0)
    return Refused("the damaged disk of node ", c.node, " has the last replica of some shards");
  if (absl::Status s = CheckMayJoinLevel(after_, c.node, c.known_level); !s.ok()) return s;
  if (absl::Status s = CheckAbandonsNone(after_, c); !s.ok()) return s;
  if (absl::Status s = CheckFits(after_, c.node, c.types); !s.ok()) return s;
  if (node == nullptr) {
    if (after_.nodes.size() >= kNodesMax) {
      return absl::ResourceExhaustedError(absl::StrCat("there are ", kNodesMax, " nodes already"));
    }
    NoteReplacement(after_, c);
    auto at = std::lower_bound(after_.nodes.begin(), after_.nodes.end(), c.node,
                               [](const NodeEntry& n, const std::string& k) { return n.name < k; });
    node = &*after_.nodes.insert(at, NodeEntry{});
  }
  // If the new process holds the lock of the old process's data directory, the old process is dead.
  // Then no new primary has to wait until the read leases (P4) of the old process end.
  if (c.holds_data_lock) no_wait_ = current;
  const bool keeps_replicas = !c.disk_is_damaged && (same_storage || Mutated(kRenameAnyStorage)) &&
                              (c.holds_data_lock || Mutated(kRenameWithoutLock));
  *node = NodeEntry{};
  node->name = c.node;
  node->boot = before_.version + 1;
  node->nonce = c.nonce;
  node->build = c.build;
  node->workers = c.workers;
  node->known_level = c.known_level;
  node->troupe_version = c.troupe_version;
  node->addresses = c.addresses;
  node->zone = c.zone;
  node->roles = c.roles;
  node->storage = c.storage;
  node->types = IdsOf(c.types);
  node->schema_ranks = SchemaRanksOf(c.types);
  ShareRanksWithinBuild(*node, after_);
  TakeTypesAndShardSets(after_, c.types);
  RetireTypes(after_, c);
  RecordJoin(after_, c, node->boot);
  NoteIndexesOf(node->boot, c.types, after_);
  if (keeps_replicas && current != 0) RenameOnDisk(current, node->boot, c.time_ms);
  return Effect::kChanged;
}

// Gives the old process's replicas of shards that are on disk to the node's new process
// (P3.18). The disk has everything that the old process acknowledged. So the new process is in sync
// wherever the old one was. Requests to the old process may be lost, so a new epoch begins, in
// which the primary brings all replicas to the same state. A replica that was still catching up
// (a learner) begins again, and only its place is kept.
void MapChange::RenameOnDisk(ReplicaId old, ReplicaId next, uint64_t time_ms) {
  const ReplicaNodes replica_nodes(after_);
  for (ShardId id = 0; id < before_.shards.size(); ++id) {
    if (!after_.IsDurable(id)) continue;
    ShardEntry& shard = after_.shards[id];
    const bool electable = Rename(shard.elr, old, next);
    Rename(shard.forked, old, next);
    Rename(shard.reserved, old, next);
    if (Contains(shard.learners, old)) Insert(shard.reserved, next);
    const bool in_sync = Rename(shard.isr, old, next);
    const bool active = shard.state == ShardState::kActive;
    if (in_sync || (electable && !active)) {
      // The disk may be older than other disks of the shard. Raising the epoch to the present time
      // avoids an epoch that one of those has seen already (see kEpochSpan).
      const Epoch now = shard.epoch / kEpochSpan * kEpochSpan + std::min(time_ms, kEpochSpan / 2);
      shard.epoch = std::max(shard.epoch, now);
    }
    if (!in_sync || !active) continue;
    ReplicaId primary = shard.primary;
    if (primary == old) {
      primary = replica_nodes.TypesAt(next, id) > 0 ? next : replica_nodes.Elect(id, shard.isr);
    }
    Elect(shard, primary, no_wait_);
  }
}

Result MapChange::operator()(const MarkDown& c) {
  if (c.bug) return MarkDownForBug(c);
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  NodeEntry& node = **found;
  if (node.readmissions != c.readmissions && !Mutated(kMarkDownIgnoresReadmissions)) {
    return Refused("node ", c.node, " has the readmission count ", node.readmissions, ", expected ",
                   c.readmissions);
  }
  if (node.state == NodeState::kDown) return Effect::kAlreadySo;
  if (node.state == NodeState::kLeft) return Refused("node ", c.node, " has left");
  node.state = NodeState::kDown;
  if (c.grounds == MarkDown::Grounds::kProofOfDeath || Mutated(kNoWaitOnSuspicion)) {
    no_wait_ = c.boot;
  }
  return Effect::kChanged;
}

Result MapChange::operator()(const Readmit& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  NodeEntry& node = **found;
  bool down = node.state == NodeState::kDown;
  if (!down && node.state != NodeState::kLeft && node.readmissions == c.readmissions + 1) {
    return Effect::kAlreadySo;
  }
  if (!down || (node.readmissions != c.readmissions && !Mutated(kMarkDownIgnoresReadmissions))) {
    return Refused("node ", c.node, " is ", Name(node.state), " with the readmission count ",
                   node.readmissions, ", expected marked down with ", c.readmissions);
  }
  if (absl::Status s = CheckFits(after_, node); !s.ok()) return s;
  node.state = NodeState::kUp;
  node.readmissions += 1;
  node.replaced = node.will_return = false;
  return Effect::kChanged;
}

Result MapChange::operator()(const Drain& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  NodeEntry& node = **found;
  if (node.leaving() || (node.stopping() && c.will_return)) return Effect::kAlreadySo;
  if (!node.alive()) {
    return Refused("node ", c.node, " is ", Name(node.state), ", expected up");
  }
  node.state = NodeState::kDraining;
  node.will_return = c.will_return;
  return Effect::kChanged;
}

Result MapChange::operator()(const EndGrace& c) {
  if (auto found = FindDown(c.node, c.boot, c.readmissions); !found.ok()) return found.status();
  if (!HasReservedReplica(after_, c.boot)) return Effect::kAlreadySo;
  for (ShardEntry& shard : after_.shards) Erase(shard.reserved, c.boot);
  return Effect::kChanged;
}

Result MapChange::operator()(const ReportDisk& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  return std::exchange((*found)->disk_is_low, c.is_low) == c.is_low ? Effect::kAlreadySo
                                                                    : Effect::kChanged;
}

// Returns an error if the node has the last replica of a shard, because then it must not leave.
absl::Status MapChange::CheckLosesNothing(const NodeEntry& node) const {
  const ReplicaNodes replica_nodes(after_);
  for (ShardId id = 0; id < after_.shards.size(); ++id) {
    if (IsLastReplica(after_.shards[id], replica_nodes, node.boot)) {
      return Refused("node ", node.name, " holds the last replica of shard ", id);
    }
  }
  return absl::OkStatus();
}

// Removes the oldest node that has left, if the map has too many of them. Never removes the process
// `but`, which has only just left, so that all nodes can see its new state.
void MapChange::ForgetOldestLeft(Boot but) {
  auto left = [](const NodeEntry& node) { return node.state == NodeState::kLeft; };
  auto count = std::count_if(after_.nodes.begin(), after_.nodes.end(), left);
  if (static_cast<size_t>(count) <= kLeftNodesKept) return;
  auto oldest = after_.nodes.end();
  for (auto at = after_.nodes.begin(); at != after_.nodes.end(); ++at) {
    if (!left(*at) || at->boot == but) continue;
    if (oldest == after_.nodes.end() || at->boot < oldest->boot) oldest = at;
  }
  after_.nodes.erase(oldest);
}

Result MapChange::operator()(const Leave& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  NodeEntry& node = **found;
  if (node.state == NodeState::kLeft) return Effect::kAlreadySo;
  if (Votes(after_, c.node)) return Refused("node ", c.node, " is still a voter");
  if (absl::Status s = CheckLosesNothing(node); !s.ok()) return s;
  node.state = NodeState::kLeft;
  node.replaced = node.will_return = node.disk_is_low = false;
  ForgetOldestLeft(c.boot);
  LowerMinIsr(after_);
  return Effect::kChanged;
}

Result MapChange::operator()(const RemoveNode& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  const NodeEntry& node = **found;
  if (node.state == NodeState::kLeft) return Effect::kAlreadySo;
  if (found = FindDown(c.node, c.boot, c.readmissions); !found.ok()) return found.status();
  if (c.grounds == RemoveNode::Grounds::kUnneeded) {
    if (absl::Status s = CheckUnneeded(after_, node); !s.ok()) return s;
  }
  return (*this)(Leave{c.node, c.boot});
}

// ---- Commands about shards

absl::StatusOr<ShardEntry*> MapChange::FindShard(ShardId id) {
  if (id < after_.shards.size()) return &after_.shards[id];
  return absl::NotFoundError(
      absl::StrCat("there is no shard ", id, ", only 0..", after_.shards.size() - 1));
}

absl::StatusOr<ShardEntry*> MapChange::FindActive(ShardId id, Epoch epoch) {
  absl::StatusOr<ShardEntry*> shard = FindShard(id);
  if (!shard.ok()) return shard;
  if ((*shard)->epoch != epoch) {
    return Refused("shard ", id, " is in epoch ", (*shard)->epoch, ", expected ", epoch);
  }
  if ((*shard)->state != ShardState::kActive) return Refused("shard ", id, " has no primary");
  return shard;
}

Result MapChange::operator()(const AlterIsr& c) {
  if (c.isr.size() > kIsrMax || !IsReplicaSet(c.isr)) {
    return Invalid("the isr wanted for shard ", c.shard, " is not a sorted set of at most ",
                   kIsrMax, " replicas");
  }
  absl::StatusOr<ShardEntry*> found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (shard.primary != c.primary) {
    return Refused("shard ", c.shard, " has primary ", shard.primary, ", expected ", c.primary);
  }
  if (shard.isr_version == c.isr_version + 1 && shard.isr == c.isr) return Effect::kAlreadySo;
  if (shard.isr_version != c.isr_version && !Mutated(kAlterWithoutCompare)) {
    return Refused("shard ", c.shard, " is at isr_version ", shard.isr_version, ", expected ",
                   c.isr_version);
  }
  // If the command asks for the in-sync set that the shard has already, only raise isr_version. A
  // primary sends such a command to cancel an earlier AlterIsr that may still be in flight. That
  // one expects the old isr_version, so it will fail.
  if (shard.isr == c.isr) shard.isr_version = c.isr_version + 1;
  if (!Contains(c.isr, c.primary)) {
    return Invalid("the isr wanted for shard ", c.shard, " lacks its primary ", c.primary);
  }
  for (ReplicaId replica : Difference(c.isr, shard.isr)) {
    if (Contains(shard.forked, replica))
      return Refused("replica ", replica, " of shard ", c.shard, " is forked");
    const bool may_join = Contains(shard.learners, replica) && before_.IsUp(replica);
    if (!may_join && !Mutated(kIsrTakesAnyone)) {
      return Refused("replica ", replica, " of shard ", c.shard,
                     " is not a learner on a node that is up");
    }
  }
  shard.isr = c.isr;
  return Effect::kChanged;
}

Result MapChange::operator()(const AddLearner& c) {
  absl::StatusOr<ShardEntry*> found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (Contains(shard.isr, c.replica) || Contains(shard.learners, c.replica))
    return Effect::kAlreadySo;
  const ReplicaNodes replica_nodes(before_);
  if (!replica_nodes.IsUp(c.replica))
    return Refused("replica ", c.replica, " is on no node that is up");
  if (replica_nodes.TypesAt(c.replica, c.shard) == 0) {
    return Refused("node ", replica_nodes.Node(c.replica)->name, " hosts no types of role ",
                   Describe(before_.roles[before_.RoleOf(c.shard)]),
                   ": it takes no replica of shard ", c.shard);
  }
  if (shard.learners.size() >= kReplicasMax) {
    return Refused("shard ", c.shard, " has ", kReplicasMax, " learners already");
  }
  Insert(shard.learners, c.replica);
  return Effect::kChanged;
}

Result MapChange::operator()(const RemoveLearner& c) {
  absl::StatusOr<ShardEntry*> found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (!Contains(shard.learners, c.replica)) return Effect::kAlreadySo;
  Erase(shard.learners, c.replica);
  return Effect::kChanged;
}

Result MapChange::operator()(const MovePrimary& c) {
  absl::StatusOr<ShardEntry*> found = FindShard(c.shard);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (c.above > UINT64_MAX / 2) return Invalid("no replica can know the epoch ", c.above);
  const Epoch known = std::max(c.epoch, c.above);
  // A retry is recognized by the result of the move: the next epoch, with the leases of `from`
  // void.
  bool moved = shard.state == ShardState::kActive && shard.epoch == known + 1 &&
               shard.no_wait == c.from && shard.primary != c.from &&
               (c.to == 0 || shard.primary == c.to);
  if (moved && c.from != 0) return Effect::kAlreadySo;
  found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  if (shard.primary != c.from || shard.isr_version != c.isr_version) {
    return Refused("shard ", c.shard, " has primary ", shard.primary, " at isr_version ",
                   shard.isr_version, ", expected ", c.from, " at ", c.isr_version);
  }
  if (c.to == c.from) return Invalid("the primary of shard ", c.shard, " moves to itself");
  ReplicaNodes replica_nodes(before_);
  ReplicaId to = c.to;
  if (to == 0) {
    ReplicaSet others = shard.isr;
    Erase(others, c.from);
    to = replica_nodes.Elect(c.shard, others);
    if (!replica_nodes.IsUp(to)) to = replica_nodes.Elect(c.shard, shard.elr);
  }
  // The disk of a draining node may be the only one with all acknowledged batches (P3.27).
  const bool needed = c.to != 0 && replica_nodes.IsAlive(to) && before_.IsDurable(c.shard);
  if (!(replica_nodes.IsUp(to) || needed) ||
      !(Contains(shard.isr, to) || Contains(shard.elr, to))) {
    return Refused("shard ", c.shard, " has no electable replica ", c.to, " on a node that is up");
  }
  if (!Contains(shard.isr, to)) {
    if (before_.IsBlocked(to)) return Refused("replica ", to, " is blocked");
    // The new primary comes from `elr`: the replicas that have left the in-sync set `isr`, but can
    // still be elected. It is now the only replica in `isr`. The replicas that were there move to
    // `elr`, so that they can be elected later.
    shard.elr = Union(shard.isr, shard.elr);
    shard.isr = {to};
  }
  shard.epoch = std::max(shard.epoch, known);
  Elect(shard, to, c.from);
  return Effect::kChanged;
}

Result MapChange::operator()(const Recover& c) {
  absl::StatusOr<ShardEntry*> found = FindShard(c.shard);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (shard.lineage == c.lineage + 1) return Effect::kAlreadySo;
  if (shard.lineage != c.lineage || shard.state != ShardState::kLost) {
    return Refused("shard ", c.shard, " is of lineage ", shard.lineage, " and ",
                   shard.state == ShardState::kLost ? "lost" : "not lost", ", expected lost in ",
                   c.lineage);
  }
  if (!shard.forked.empty())
    return Refused("shard ", c.shard, " still has a forked replica: see `troupe resolve-fork`");
  std::vector<ReplicaId> chosen =
      ChooseNodesForReplicas(before_, ReplicaNodes(before_), c.shard, {}, 1);
  if (chosen.empty())
    return Refused("no node that is up hosts types of role ",
                   Describe(before_.roles[before_.RoleOf(c.shard)]), " to hold shard ", c.shard);
  shard.lineage += 1;
  shard.isr = chosen;
  Elect(shard, chosen.front(), 0);
  return Effect::kChanged;
}

Result MapChange::operator()(const DeclareLost& c) {
  absl::StatusOr<ShardEntry*> found = FindShard(c.shard);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (shard.lineage != c.lineage || shard.epoch != c.epoch) {
    return Refused("shard ", c.shard, " is of lineage ", shard.lineage, " in epoch ", shard.epoch,
                   ", expected ", c.lineage, " in ", c.epoch);
  }
  if (shard.state == ShardState::kLost) return Effect::kAlreadySo;
  if (shard.state != ShardState::kNoPrimary) return Refused("shard ", c.shard, " has a primary");
  shard.isr.clear();
  shard.elr.clear();
  shard.learners.clear();
  shard.state = ShardState::kLost;
  shard.isr_version += 1;
  return Effect::kChanged;
}

Result MapChange::operator()(const ReportFork& c) {
  absl::StatusOr<ShardEntry*> found = FindActive(c.shard, c.epoch);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (Contains(shard.forked, c.replica)) return Effect::kAlreadySo;
  if (after_.format_level < kLevelOfForks || !after_.IsDurable(c.shard))
    return Refused("only a durable shard can fork, from format level ", kLevelOfForks, " on");
  if (c.replica == shard.primary || !ReplicaNodes(before_).Exists(c.replica))
    return Refused("replica ", c.replica, " of shard ", c.shard, " is its primary, or is gone");
  Insert(shard.forked, c.replica);
  Erase(shard.isr, c.replica);
  return Effect::kChanged;
}

Result MapChange::operator()(const SettleFork& c) {
  absl::StatusOr<ShardEntry*> found = FindShard(c.shard);
  if (!found.ok()) return found.status();
  ShardEntry& shard = **found;
  if (shard.forked.empty()) return Effect::kAlreadySo;
  if (shard.settled != c.settled) return Refused("shard ", c.shard, " has forked again");
  if (c.keep != 0) {
    if (!Contains(shard.forked, c.keep) || !before_.IsUp(c.keep))
      return Refused("shard ", c.shard, " has no forked replica ", c.keep, " on a node that is up");
    shard.isr = {c.keep};
    shard.elr.clear();
    shard.primary = c.keep;
  }
  shard.forked.clear();
  shard.settled = shard.epoch + 1;
  if (shard.primary != 0) Elect(shard, shard.primary, 0);
  return Effect::kChanged;
}

// ---- Commands about bugs of actors (P8)

Bug* FindBug(ClusterState& state, Boot boot, uint32_t number) {
  const auto found = std::ranges::find_if(
      state.bugs, [&](const Bug& bug) { return bug.boot == boot && bug.number == number; });
  return found == state.bugs.end() ? nullptr : &*found;
}

// Returns true if the cluster has recovered from all bugs: each node that a bug has taken down is
// back or removed, and the shards and the voters are as complete as if no node were down.
bool HasRecovered(const ClusterState& state) {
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

// Sets Bug::repaired once the cluster has all its replicas and voters again.
void NoteRepairs(ClusterState& state) {
  if (std::ranges::all_of(state.bugs, &Bug::repaired) || !HasRecovered(state)) return;
  for (Bug& bug : state.bugs) bug.repaired = true;
}

// Checks that a node with a blocked worker may be marked down. The node still lives, and its other
// workers may serve. So each of its shards must have another replica that can become the primary,
// and enough other nodes must be up for min_isr. If the worker is stuck for good, it is enough that
// no shard loses its last replica in memory.
absl::Status MapChange::CheckOthersTakeOver(const MarkDown& c) const {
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
                        return replica_nodes.IsUp(replica) && !after_.IsBlocked(replica);
                      });
    const bool fine = c.grounds == MarkDown::Grounds::kStuck
                          ? !IsLastReplica(shard, replica_nodes, c.boot) || after_.IsDurable(id)
                          : heir && std::max(others, hosts) >= after_.min_isr(id);
    if (!fine) return Refused("shard ", id, " cannot go on without this node");
  }
  return absl::OkStatus();
}

Result MapChange::MarkDownForBug(const MarkDown& c) {
  const Bug& bug = *c.bug;
  if (bug.node != c.node || bug.boot != c.boot) return Invalid("the bug is of another process");
  NodeEntry* node = Find(c.node);
  const bool current = node != nullptr && node->boot == c.boot;
  const bool lives = current && node->alive();
  // The report of a crash stays true however late it arrives, but the report of a blocked worker
  // may be outdated.
  if (!bug.is_crash()) {
    if (!current || node->readmissions != c.readmissions) {
      return Refused("node ", c.node, " has been restarted or let back in since");
    }
    // Some shards may be unable to go on without the node, while others could move at once. For the
    // sake of those others, the first report of a bug marks the node down in any case. It then asks
    // to come back for the shards that need it (evidence/readmission.h).
    const bool once = c.grounds != MarkDown::Grounds::kStuck && HoldsUpAShard(after_, c.boot) &&
                      FindBug(after_, bug.boot, bug.number) == nullptr;
    if (absl::Status s = lives && !once ? CheckOthersTakeOver(c) : absl::OkStatus(); !s.ok()) {
      return s;
    }
  }
  if (lives) node->state = NodeState::kDown;
  if (lives && c.grounds == MarkDown::Grounds::kProofOfDeath) no_wait_ = c.boot;
  if (FindBug(after_, bug.boot, bug.number) != nullptr) {
    return lives ? Effect::kChanged : Effect::kAlreadySo;
  }
  Bug added = bug;
  added.version = before_.version + 1;
  added.repaired = added.forgiven = false;
  ConvictIfNamedBefore(added, after_.bugs);
  after_.bugs.push_back(std::move(added));
  DropOldBugs(after_.bugs);
  return Effect::kChanged;
}

Result MapChange::operator()(const Forgive& c) {
  Bug* bug = FindBug(after_, c.boot, c.number);
  if (bug == nullptr || std::exchange(bug->forgiven, true)) return Effect::kAlreadySo;
  // A process forgives its own blocked workers when their code returns. If the process is gone,
  // this code has never returned.
  if (!bug->is_crash() && after_.FindBoot(c.boot) == nullptr) bug->cause = "endless";
  return Effect::kChanged;
}

// ---- Commands about voters and settings

Result MapChange::operator()(const SetPendingVoters& c) {
  bool sorted = std::adjacent_find(c.to.begin(), c.to.end(), std::greater_equal<>()) == c.to.end();
  if (c.to.empty() || c.to.size() > kVotersMax || !sorted) {
    return Invalid("the voters wanted are not a sorted set of 1..", kVotersMax);
  }
  if (after_.pending == c.to) return Effect::kAlreadySo;
  if (!after_.pending.empty()) return Refused("another change of voters is under way");
  if (after_.voters == c.to) return Effect::kAlreadySo;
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
  return Effect::kChanged;
}

Result MapChange::operator()(const AdoptPendingVoters& c) {
  if (c.pending.empty()) return Invalid("no voters to adopt are named");
  if (after_.pending.empty() && after_.voters == c.pending) return Effect::kAlreadySo;
  if (after_.pending != c.pending) return Refused("the pending voters are not those expected");
  after_.voters = std::exchange(after_.pending, {});
  return Effect::kChanged;
}

Result MapChange::operator()(const SetConfig& c) {
  ClusterConfig wanted = after_.config;
  if (c.replicas != 0) wanted.replicas = c.replicas;
  if (c.min_isr_setting != 0) wanted.min_isr_setting = c.min_isr_setting;
  if (wanted.replicas > kReplicasMax || wanted.min_isr_setting > wanted.replicas) {
    return Invalid("expected min_isr <= replicas <= ", kReplicasMax, ", got ",
                   wanted.min_isr_setting, " and ", wanted.replicas);
  }
  if (wanted == after_.config) return Effect::kAlreadySo;
  after_.config = wanted;
  // A lower minimum of in-sync replicas (min_isr) takes effect at once, a higher one only when
  // enough replicas are in sync.
  LowerMinIsr(after_);
  return Effect::kChanged;
}

Result MapChange::operator()(const AddOutline& c) {
  const auto type = std::ranges::find(after_.types, c.type, &HostedType::id);
  if (type == after_.types.end()) return Refused("there is no type ", absl::Hex(c.type));
  auto both = OutlineAfterRestore(*type, c.outline);
  if (!both.ok()) return both.status();
  if (*both == type->outline) return Effect::kAlreadySo;
  type->outline = *std::move(both);
  if (absl::Status s = CheckOutlineBytes(after_.types); !s.ok()) return s;
  return Effect::kChanged;
}

Result MapChange::operator()(const RaiseLevel& c) {
  if (c.level <= after_.format_level) return Effect::kAlreadySo;
  if (absl::Status s = CheckMembersKnowLevel(after_, c.level); !s.ok()) return s;
  after_.format_level = c.level;
  return Effect::kChanged;
}

Result MapChange::operator()(const SkipVersions& c) {
  constexpr uint64_t kSkippedMax = 1 << 24;  // Far below the leap of a recovery (P2.12).
  if (after_.version > c.above) return Effect::kAlreadySo;
  if (after_.format_level < kLevelOfForks || c.above - after_.version > kSkippedMax)
    return Refused("the cluster map cannot skip to version ", c.above);
  after_.version = c.above;
  return Effect::kChanged;
}

Result MapChange::operator()(const SetMemo& c) {
  const std::string_view present = after_.MemoOf(c.key);
  if (present == c.to) return Effect::kAlreadySo;
  if (after_.format_level < kLevelOfMemos)
    return Refused("this needs format level ", kLevelOfMemos, ": see `troupe raise-level`");
  if (present != c.from) return Refused("the memo ", c.key, " has changed meanwhile; try again");
  if (c.key == Restoration::kMemoKey) {
    if (const absl::Status s = CheckNextRestoration(after_, c.to); !s.ok()) return s;
  }
  std::vector<Memo>& memos = after_.memos;
  std::erase_if(memos, [&c](const Memo& memo) { return memo.key == c.key; });
  if (!c.to.empty())
    memos.insert(std::ranges::lower_bound(memos, c.key, {}, &Memo::key), {c.key, c.to});
  size_t bytes = 0;
  for (const Memo& memo : memos) bytes += memo.value.size();
  if (c.key.size() > kTextBytesMax || memos.size() > kMemosMax || bytes > kAllMemosBytesMax)
    return Refused("the cluster map has no room for the memo ", c.key.substr(0, kTextBytesMax));
  return Effect::kChanged;
}

// ---- A command with its consequences for the shards

std::optional<ShardId> ShardOf(const Command& command) {
  return std::visit(
      [](const auto& c) -> std::optional<ShardId> {
        if constexpr (requires { c.shard; }) return c.shard;
        return std::nullopt;
      },
      command);
}

// A damaged map may have a counter so high that it wraps around.
bool HasRisen(uint64_t from, uint64_t to) { return to > from || from > UINT64_MAX / 2; }

bool IsElectable(const ShardEntry& shard, ReplicaId replica) {
  return Contains(shard.isr, replica) || Contains(shard.elr, replica);
}

// Checks what replication relies on, after a command has changed the shard `id` from `before` to
// what `state` has. `base` is the map before the batch. The version of `state` has not risen yet.
void CheckShardChange(const ClusterState& base, ShardId id, const ShardEntry& before,
                      const ClusterState& state) {
  const ShardEntry& after = state.shards[id];
  const bool has_new_primary = after.primary != 0 && after.primary != before.primary;
  // Epochs never fall, and each new primary gets a new one (P3.2).
  TROUPE_INVARIANT(
      HasRisen(before.epoch, after.epoch) || (after.epoch == before.epoch && !has_new_primary), id,
      before.epoch, after.epoch);
  // Each change of the ISR raises isr_version, so that commands for the old ISR fail (P3.15).
  TROUPE_INVARIANT(after.isr == before.isr || HasRisen(before.isr_version, after.isr_version), id);
  // The primary is one of the in-sync replicas.
  TROUPE_INVARIANT(after.primary == 0 || Contains(after.isr, after.primary), id, after.primary);
  // Only a lost shard starts again empty.
  const bool starts_empty = after.lineage != before.lineage;
  TROUPE_INVARIANT(!starts_empty || before.state == ShardState::kLost, id);
  if (!has_new_primary || starts_empty || after.settled != before.settled) return;
  // A new primary has the changes of all answered calls. It was electable before this command or
  // batch (P3.7), or is the process that joins now and takes over such a replica on disk (P3.18).
  const bool was_electable =
      IsElectable(before, after.primary) ||
      (id < base.shards.size() && IsElectable(base.shards[id], after.primary));
  TROUPE_INVARIANT(was_electable || (after.primary == state.version + 1 && state.IsDurable(id)), id,
                   after.primary);
}

// A command about one shard changes no node, so the rules still hold for all other shards.
Result ChangeShard(const ClusterState& base, ClusterState& state, ShardId id,
                   const Command& command) {
  const ShardEntry before = state.shards[id];
  const Result effect = std::visit(MapChange(state, state), command);
  if (effect == Result(Effect::kChanged)) {
    UpdateShard(id, before, state);
    CheckShardChange(base, id, before, state);
  } else {
    state.shards[id] = before;
  }
  return effect;
}

// Makes the replicas electable again that were so before the batch. If an earlier command of the
// batch has removed one from the ISR, it still has the changes of all answered calls, because no
// primary has seen that map (P3.7). UpdateShards() drops it again, unless the shard now has too few
// other replicas.
void KeepElectable(const ClusterState& base, ClusterState& state) {
  for (ShardId id = 0; id < base.shards.size(); ++id) {
    const ShardEntry& was = base.shards[id];
    ShardEntry& shard = state.shards[id];
    if (shard.settled != was.settled) continue;
    if (shard.lineage == was.lineage && shard.state != ShardState::kLost && shard != was)
      shard.elr = Union(shard.elr, Difference(Union(was.isr, was.elr), shard.isr));
  }
}

Result ChangeMap(const ClusterState& base, ClusterState& state, const Command& command) {
  ClusterState after = state;
  MapChange change(state, after);
  const Result effect = std::visit(change, command);
  if (effect != Result(Effect::kChanged)) return effect;
  KeepElectable(base, after);
  UpdateShards(state, after, change.no_wait());
  for (ShardId id = 0; id < state.shards.size(); ++id)
    CheckShardChange(base, id, state.shards[id], after);
  state = std::move(after);
  return effect;
}

}  // namespace

absl::Status ApplyInPlace(const ClusterState& base, ClusterState& state, const Command& command) {
  if (state.version == 0) return Refused("there is no value yet to apply a command to");
  const std::optional<ShardId> shard = ShardOf(command);
  const Result effect = shard && *shard < state.shards.size()
                            ? ChangeShard(base, state, *shard, command)
                            : ChangeMap(base, state, command);
  if (!effect.ok() || *effect == Effect::kAlreadySo) return effect.status();
  RaiseMinIsr(state);
  NoteRepairs(state);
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
