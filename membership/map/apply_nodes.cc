// The commands about nodes: Join, MarkDown, Readmit, Drain, Leave and the like.
#include <algorithm>

#include "troupe/membership/map/apply_change.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/membership_mutations.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/removal.h"
#include "troupe/membership/map/shard_rules.h"
#include "troupe/membership/map/stored_types.h"

namespace troupe::apply {
namespace {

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
// UP or DRAINING, and if it is marked down and the new one claims its storage.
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

}  // namespace

NodeEntry* Change::Find(const std::string& name) {
  return const_cast<NodeEntry*>(after_.FindNode(name));
}

absl::StatusOr<NodeEntry*> Change::FindCurrent(const std::string& name, Boot boot) {
  NodeEntry* node = Find(name);
  if (node == nullptr) return absl::NotFoundError(absl::StrCat("there is no node ", name));
  if (node->boot != boot) {
    return Refused("node ", name, " has boot ", node->boot, ", expected ", boot);
  }
  return node;
}

absl::StatusOr<NodeEntry*> Change::FindDown(const std::string& name, Boot boot,
                                            uint64_t readmissions) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(name, boot);
  if (!found.ok()) return found;
  const NodeEntry& node = **found;
  if (node.state == NodeState::kDown && node.readmissions == readmissions) return found;
  return Refused("node ", name, " is ", Name(node.state), " with the readmission count ",
                 node.readmissions, ", expected marked down with ", readmissions);
}

Result Change::operator()(const Join& c) {
  if (absl::Status s = CheckSizes(c); !s.ok()) return s;
  NodeEntry* node = Find(c.node);
  if (node != nullptr && node->nonce == c.nonce) return Outcome::kAlreadySo;
  Boot current = node == nullptr ? 0 : node->boot;
  if (current != c.replaces && !Mutated(kReplacesAnyBoot)) {
    return Refused("node ", c.node, " has boot ", current, ", the new process replaces ",
                   c.replaces);
  }
  const bool same_storage = node != nullptr && !c.storage.IsZero() && node->storage == c.storage;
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
  node->addresses = c.addresses;
  node->zone = c.zone;
  node->roles = c.roles;
  node->storage = c.storage;
  node->types = IdsOf(c.types);
  node->schema_ranks = SchemaRanksOf(c.types);
  TakeTypesAndShardSets(after_, c.types);
  RetireTypes(after_, c);
  if (keeps_replicas && current != 0) RenameOnDisk(current, node->boot, c.time_ms);
  return Outcome::kChanged;
}

// Gives the old process's replicas of shards that are on disk to the node's new process
// (P3.18). The disk has everything that the old process acknowledged. So the new process is in sync
// wherever the old one was. Requests to the old process may be lost, so a new epoch begins, in
// which the primary brings all replicas to the same state. A replica that was still catching up
// (a learner) begins again, and only its place is kept.
void Change::RenameOnDisk(ReplicaId old, ReplicaId next, uint64_t time_ms) {
  const ReplicaNodes replica_nodes(after_);
  for (ShardId id = 0; id < before_.shards.size(); ++id) {
    if (!after_.IsDurable(id)) continue;
    ShardEntry& shard = after_.shards[id];
    const bool electable = Rename(shard.elr, old, next);
    Rename(shard.reserved, old, next);
    if (Contains(shard.learners, old)) Insert(shard.reserved, next);
    const bool in_sync = Rename(shard.isr, old, next);
    const bool active = shard.state == ShardState::kActive;
    if (in_sync || (electable && !active)) {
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

Result Change::operator()(const MarkDown& c) {
  if (c.bug) return MarkDownForBug(c);
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  NodeEntry& node = **found;
  if (node.readmissions != c.readmissions && !Mutated(kMarkDownIgnoresReadmissions)) {
    return Refused("node ", c.node, " has the readmission count ", node.readmissions, ", expected ",
                   c.readmissions);
  }
  if (node.state == NodeState::kDown) return Outcome::kAlreadySo;
  if (node.state == NodeState::kLeft) return Refused("node ", c.node, " has left");
  node.state = NodeState::kDown;
  if (c.grounds == MarkDown::Grounds::kProofOfDeath || Mutated(kNoWaitOnSuspicion)) {
    no_wait_ = c.boot;
  }
  return Outcome::kChanged;
}

Result Change::operator()(const Readmit& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  NodeEntry& node = **found;
  bool down = node.state == NodeState::kDown;
  if (!down && node.state != NodeState::kLeft && node.readmissions == c.readmissions + 1) {
    return Outcome::kAlreadySo;
  }
  if (!down || (node.readmissions != c.readmissions && !Mutated(kMarkDownIgnoresReadmissions))) {
    return Refused("node ", c.node, " is ", Name(node.state), " with the readmission count ",
                   node.readmissions, ", expected marked down with ", c.readmissions);
  }
  if (absl::Status s = CheckFits(after_, node); !s.ok()) return s;
  node.state = NodeState::kUp;
  node.readmissions += 1;
  node.replaced = node.will_return = false;
  return Outcome::kChanged;
}

Result Change::operator()(const Drain& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  NodeEntry& node = **found;
  if (node.leaving() || (node.stopping() && c.will_return)) return Outcome::kAlreadySo;
  if (!node.alive()) {
    return Refused("node ", c.node, " is ", Name(node.state), ", expected up");
  }
  node.state = NodeState::kDraining;
  node.will_return = c.will_return;
  return Outcome::kChanged;
}

Result Change::operator()(const EndGrace& c) {
  if (auto found = FindDown(c.node, c.boot, c.readmissions); !found.ok()) return found.status();
  if (!HasReservedReplica(after_, c.boot)) return Outcome::kAlreadySo;
  for (ShardEntry& shard : after_.shards) Erase(shard.reserved, c.boot);
  return Outcome::kChanged;
}

Result Change::operator()(const ReportDisk& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  return std::exchange((*found)->disk_is_low, c.is_low) == c.is_low ? Outcome::kAlreadySo
                                                                    : Outcome::kChanged;
}

// Returns an error if the node has the last replica of a shard, because then it must not leave.
absl::Status Change::CheckLosesNothing(const NodeEntry& node) const {
  const ReplicaNodes replica_nodes(after_);
  for (ShardId id = 0; id < after_.shards.size(); ++id) {
    if (IsLastReplica(after_.shards[id], replica_nodes, node.boot)) {
      return Refused("node ", node.name, " holds the last replica of shard ", id);
    }
  }
  return absl::OkStatus();
}

// Keeps the entry of the process `but`, which has just left, so that all nodes see that.
void Change::ForgetOldestLeft(Boot but) {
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

Result Change::operator()(const Leave& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  NodeEntry& node = **found;
  if (node.state == NodeState::kLeft) return Outcome::kAlreadySo;
  if (Votes(after_, c.node)) return Refused("node ", c.node, " is still a voter");
  if (absl::Status s = CheckLosesNothing(node); !s.ok()) return s;
  node.state = NodeState::kLeft;
  node.replaced = node.will_return = node.disk_is_low = false;
  ForgetOldestLeft(c.boot);
  LowerMinIsr(after_);
  return Outcome::kChanged;
}

Result Change::operator()(const RemoveNode& c) {
  absl::StatusOr<NodeEntry*> found = FindCurrent(c.node, c.boot);
  if (!found.ok()) return found.status();
  const NodeEntry& node = **found;
  if (node.state == NodeState::kLeft) return Outcome::kAlreadySo;
  if (found = FindDown(c.node, c.boot, c.readmissions); !found.ok()) return found.status();
  if (c.grounds == RemoveNode::Grounds::kUnneeded) {
    if (absl::Status s = CheckUnneeded(after_, node); !s.ok()) return s;
  }
  return (*this)(Leave{c.node, c.boot});
}

}  // namespace troupe::apply
