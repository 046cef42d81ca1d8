// ClusterState: the cluster map. The map says which nodes are members and which replicas each shard
// has.
//
// Plain data and pure functions: no I/O, no clock, no randomness. The map is the value of the
// replicated register (register/register_proposer.h), and the coordinator changes it by commands.
// Every node keeps the newest chosen map that it knows. Rules: docs/protocol.md P1, P2 and P3.
// Encoding: cluster.capnp.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "troupe/membership/map/bug.h"
#include "troupe/runtime/ids.h"

namespace troupe {

enum class NodeState : uint8_t { kUp, kDraining, kDown, kLeft };

// Names a node's replica of a shard by the boot number of the node's current process. Boot numbers
// are unique in the cluster. If the replica is on disk, the next process on the same storage takes
// it over, under a new boot number (P3.18). Any other replica ends with the process.
using ReplicaId = Boot;

inline constexpr char kDefaultRole[] = "default";  // The role of actor types that name no role.

// The text of an outline (outline.h). All copies of a map share it.
class SharedOutline {
 public:
  SharedOutline() = default;
  explicit SharedOutline(std::string text)
      : text_(std::make_shared<const std::string>(std::move(text))) {}
  std::string_view text() const { return text_ ? *text_ : std::string_view(); }
  bool operator==(const SharedOutline& other) const {
    return text_ == other.text_ || text() == other.text();
  }

 private:
  std::shared_ptr<const std::string> text_;
};

// Identifies a shard set by its role, and by whether its types are durable and start empty. The
// role points into the object that has returned the key.
using ShardSetKey = std::tuple<std::string_view, bool, bool>;

// An actor type that nodes can host. The cluster map contains nothing else about an actor type.
struct HostedType {
  uint64_t id = 0;
  std::string name;
  std::string role = kDefaultRole;
  bool durable = false;  // Its actors are kept on disk.
  bool retired = false;  // True if nodes may stop hosting the type (P1.12).
  // In the cluster map, this is the merged outline of all programs that have hosted the type.
  // Clients get a map without outlines.
  SharedOutline outline = {};
  bool starts_empty = false;  // See ActorTypeOptions::starts_empty.

  ShardSetKey set_key() const { return {role, durable, starts_empty}; }
  friend bool operator==(const HostedType&, const HostedType&) = default;
};

struct NodeEntry {
  std::string name;
  Boot boot = 0;
  Id128 nonce;                // Random id of the process that joined.
  uint64_t readmissions = 0;  // Rises each time the node is let back in after it was down.
  std::vector<std::string> addresses;
  std::string zone;
  std::vector<std::string> roles;
  Id128 storage;  // Id of the node's data directory. Zero if it has none.
  NodeState state = NodeState::kUp;
  // Ids of the actor types that the node hosts, sorted. ClusterState::types has their names.
  std::vector<uint64_t> types;
  // True if the node is marked down, and a node with a new name has joined in its place (P2.14).
  bool replaced = false;
  // True if the node is draining or down because it was stopped, and is expected back (P2.13).
  bool will_return = false;
  bool disk_is_low = false;  // Its disk is nearly full, so durable shards avoid it (P3.32).
  // For each of `types`, how new the node's schema of its state is: see RankOf() in outline.h.
  std::vector<uint64_t> schema_ranks = {};
  uint64_t build = 0;        // The build that its process runs (runtime/program_build.h).
  uint16_t workers = 1;      // Shard s belongs to the worker s mod `workers` of its process.
  uint32_t known_level = 1;  // The highest format level that its program knows (format_level.h).
  std::string troupe_version = {};

  // A draining node either stops and will be back, or leaves for good.
  bool stopping() const { return state == NodeState::kDraining && will_return; }
  bool leaving() const { return state == NodeState::kDraining && !will_return; }
  bool alive() const { return state == NodeState::kUp || state == NodeState::kDraining; }
  // A node that hosts no actor types gets no replicas of shards.
  bool hosts() const { return !types.empty(); }

  friend bool operator==(const NodeEntry&, const NodeEntry&) = default;
};

// Names a voter, that is, a node that votes on the cluster map. `id` is the storage id if the voter
// keeps its state on disk, else the nonce of its process.
struct VoterId {
  std::string node;
  Id128 id;
  friend auto operator<=>(const VoterId&, const VoterId&) = default;
};

enum class ShardState : uint8_t {
  kActive,     // The shard has a primary.
  kNoPrimary,  // Replicas exist, but none of them can be the primary now.
  kLost,       // No replica is left. Only the command Recover starts the shard again, empty.
};

struct ShardEntry {
  uint64_t lineage = 1;   // Rises whenever the shard was lost and starts again empty.
  Epoch epoch = 1;        // Rises with each new primary.
  ReplicaId primary = 0;  // 0 if the shard has no primary.
  // The in-sync replicas, sorted. Each has the changes of all answered calls.
  std::vector<ReplicaId> isr;
  // Replicas that left the in-sync set `isr` while it had fewer than min_isr replicas, sorted.
  // These replicas can still be elected as primary.
  std::vector<ReplicaId> elr;
  std::vector<ReplicaId> learners;  // Replicas that are still catching up, sorted.
  uint64_t isr_version = 1;         // Rises with every change of `isr`. Used for compare-and-set.
  Boot no_wait = 0;  // Boot number of a process whose read leases (P4) are void, or 0.
  ShardState state = ShardState::kActive;
  // Durable replicas that have left `isr` and `learners`, but whose nodes are expected back,
  // sorted. No new replica takes their places until the command EndGrace (P2.15).
  std::vector<ReplicaId> reserved = {};
  // Durable replicas with acknowledged changes that the shard lacks, sorted. They stay as they are,
  // and the shard refuses changes, until the command SettleFork (P3.34).
  std::vector<ReplicaId> forked = {};
  // The epoch that the last SettleFork has begun. Replicas from before it are overwritten.
  Epoch settled = 0;

  friend bool operator==(const ShardEntry&, const ShardEntry&) = default;
};

struct ClusterConfig {
  uint32_t replicas = 3;
  // The configured minimum of in-sync replicas (min_isr). 0 means that the minimum follows from the
  // number of nodes (P3.12).
  uint32_t min_isr_setting = 0;
  uint32_t shards = 256;  // Number of shards in each shard set.
  friend bool operator==(const ClusterConfig&, const ClusterConfig&) = default;
};

// Describes a shard set: a range of consecutive shards that is placed independently of the others.
// Actor types are grouped by a name, their role. Each role has one set for each way in which
// its types are kept. Only nodes that host types of a set store its shards (P3.17).
struct RoleEntry {
  std::string name;
  uint32_t shards = 0;   // Number of shards. Their ids follow those of the previous shard set.
  uint32_t min_isr = 1;  // How many replicas must now be in sync for a shard to answer calls.
  // All types of the set have these two properties in common.
  bool durable = false;
  bool starts_empty = false;

  ShardSetKey key() const { return {name, durable, starts_empty}; }
  friend bool operator==(const RoleEntry&, const RoleEntry&) = default;
};

// Returns the shard set of a type, without its number of shards and its min_isr.
inline RoleEntry ShardSetOf(const HostedType& type) {
  return {type.role, 0, 1, type.durable, type.starts_empty};
}

// A small value that a module keeps in the map, so that every node can read it without waiting.
struct Memo {
  std::string key;  // Begins with the name of the module.
  std::string value;
  friend bool operator==(const Memo&, const Memo&) = default;
};

// Says which process has joined in which version of the map (history.h).
struct JoinRecord {
  Boot boot = 0;
  uint64_t nonce = 0;    // A hash of the process's nonce.
  uint64_t time_ms = 0;  // See Join.
  friend bool operator==(const JoinRecord&, const JoinRecord&) = default;
};

struct ClusterState {
  uint64_t version = 0;       // Rises with every applied command. 0 if there is no map yet.
  uint64_t generation = 1;    // Rises with `troupe recover --node`. Nodes ignore older generations.
  uint32_t format_level = 1;  // Which formats the nodes may write (format_level.h).
  Id128 cluster;
  ClusterConfig config;
  std::vector<VoterId> voters;  // The nodes that vote on the map, sorted.
  // The next voters, sorted. Empty unless the voters are being changed.
  std::vector<VoterId> pending;
  std::vector<NodeEntry> nodes;  // Sorted by name.
  std::vector<ShardEntry> shards;
  std::vector<HostedType> types;  // Every type that a node hosts or once hosted, sorted by id.

  std::vector<RoleEntry> roles;  // Shard sets in the order of their shards. None is ever removed.
  std::vector<Bug> bugs;         // The oldest first.
  std::vector<Memo> memos;       // Sorted by key. None has an empty value.
  // The last joins of a cluster with durable types, the oldest first.
  std::vector<JoinRecord> joins;

  std::string_view MemoOf(std::string_view key) const;  // Empty if there is none.
  const HostedType* FindType(uint64_t id) const;
  // Return the index of a shard set in `roles`. RoleOf() finds the set of an existing shard.
  // FindRole() returns roles.size() if no set has the key, and RoleOfType() 0 for an unknown type.
  size_t RoleOf(ShardId shard) const;
  size_t FindRole(const ShardSetKey& key) const;
  size_t RoleOfType(uint64_t type) const;
  size_t RoleOfType(const HostedType& type) const;
  ShardId FirstShardOf(size_t role) const;
  bool IsDurable(ShardId shard) const { return roles[RoleOf(shard)].durable; }
  bool IsOnDisk() const;  // True if any shard set is durable.
  uint32_t min_isr(ShardId shard) const { return roles[RoleOf(shard)].min_isr; }
  const NodeEntry* FindNode(std::string_view name) const;
  const NodeEntry* FindBoot(Boot boot) const;  // Null if no node has `boot` now.
  bool IsUp(Boot boot) const;                  // Returns true if a node that is up has `boot` now.
  bool IsAlive(Boot boot) const;               // Like IsUp(), but the node may be draining.
  // Returns true if an actor's code blocks a worker of this running process, as far as `bugs` says.
  bool IsBlocked(Boot boot) const;

  friend bool operator==(const ClusterState&, const ClusterState&) = default;
};

// Returns true if `a` is a later map than `b` of the same cluster.
inline bool IsNewer(const ClusterState& a, const ClusterState& b) {
  return std::tie(a.generation, a.version) > std::tie(b.generation, b.version);
}

// A cluster map that a majority of the voters has accepted. The object never changes, so event
// loops can share it.
using SharedMap = std::shared_ptr<const ClusterState>;

// ---- Commands. All are idempotent: a command that is applied twice changes the map only once.
// Most are compare-and-set: the command is refused if the map is not as the command expects.

// Makes a new process a member, in place of the node's previous process if there is one. The
// version of the resulting map becomes the boot number of the new process (P1.2).
struct Join {
  std::string node;
  Id128 nonce;
  // The boot number of the node's previous process, if the new process knows of one; else 0.
  Boot replaces = 0;
  // True if the new process holds the lock of the old one's data directory, a proof of its death.
  bool holds_data_lock = false;
  std::vector<std::string> addresses;
  std::string zone;
  std::vector<std::string> roles;
  Id128 storage;
  std::vector<HostedType> types;          // Sorted by id.
  std::vector<std::string> retires = {};  // Names of the types that the node gives up (P1.12).
  // Only from 1.0.0-rc.1: the new process cannot read the old replicas, and will erase them.
  bool disk_is_damaged = false;
  uint64_t build = 0;
  // The wall clock of the new process, in Unix time. The epochs of the shards on its disk are
  // raised to it (see kEpochSpan in shard_rules.h, and P3.27).
  uint64_t time_ms = 0;
  uint16_t workers = 1;
  uint32_t known_level = 1;
  std::string troupe_version = {};
  // If the data directory has lost its vote, and so has got a new id: its earlier id (P2.3).
  Id128 former_storage = {};
  friend bool operator==(const Join&, const Join&) = default;
};

// Marks a process down, so that its shards go on without it. `readmissions` keeps a late command
// from marking down a node that has been let back in since (P1.4).
struct MarkDown {
  std::string node;
  Boot boot = 0;
  uint64_t readmissions = 0;
  // With kStuck, the node itself says that a worker will stay blocked (P8.3).
  enum class Grounds : uint8_t { kEvidence, kProofOfDeath, kStuck } grounds = Grounds::kEvidence;
  // The crash of the process, or the actor's code that blocks a worker. A crash is recorded even if
  // the process is marked down or replaced already.
  std::optional<Bug> bug = std::nullopt;
  friend bool operator==(const MarkDown&, const MarkDown&) = default;
};

// Lets a process back in that was marked down, but still runs.
struct Readmit {
  std::string node;
  Boot boot = 0;
  uint64_t readmissions = 0;
  friend bool operator==(const Readmit&, const Readmit&) = default;
};

// Sets the in-sync replicas of a shard. Only learners can enter the set (P3.7).
struct AlterIsr {
  ShardId shard = 0;
  ReplicaId primary = 0;
  Epoch epoch = 0;
  uint64_t isr_version = 0;
  std::vector<ReplicaId> isr;  // The wanted in-sync replicas, sorted.
  friend bool operator==(const AlterIsr&, const AlterIsr&) = default;
};

// Gives a shard a new replica, which first has to receive the state.
struct AddLearner {
  ShardId shard = 0;
  Epoch epoch = 0;
  ReplicaId replica = 0;
  friend bool operator==(const AddLearner&, const AddLearner&) = default;
};

struct RemoveLearner {
  ShardId shard = 0;
  Epoch epoch = 0;
  ReplicaId replica = 0;
  friend bool operator==(const RemoveLearner&, const RemoveLearner&) = default;
};

// Makes another replica the primary. The old primary sends this itself, after it has stopped
// serving, so its leases are void.
struct MovePrimary {
  ShardId shard = 0;
  Epoch epoch = 0;
  uint64_t isr_version = 0;
  ReplicaId from = 0;
  // 0 means any electable replica but `from`. A primary that resigns sends 0 (P3.10).
  ReplicaId to = 0;
  Epoch above = 0;  // The new epoch must be higher than this one, which some replica knows (P3.27).
  friend bool operator==(const MovePrimary&, const MovePrimary&) = default;
};

// Says that a process was told to end, and hands over its shards and its vote (P2.13).
struct Drain {
  std::string node;
  Boot boot = 0;
  bool will_return = false;  // False makes a node that is stopping leave for good.
  friend bool operator==(const Drain&, const Drain&) = default;
};

// Gives up the places that shards have reserved for a node that is down, so that they get new
// replicas.
struct EndGrace {
  std::string node;
  Boot boot = 0;
  uint64_t readmissions = 0;
  friend bool operator==(const EndGrace&, const EndGrace&) = default;
};

// Sets NodeEntry::disk_is_low. The node retries it until the map is right.
struct ReportDisk {
  std::string node;
  Boot boot = 0;
  bool is_low = false;
  friend bool operator==(const ReportDisk&, const ReportDisk&) = default;
};

// Takes a node out of the cluster for good. Refused while it votes or has the last replica of a
// shard.
struct Leave {
  std::string node;
  Boot boot = 0;
  friend bool operator==(const Leave&, const Leave&) = default;
};

// Like Leave, for a node that is down and does not run, and so cannot ask itself (P2.14).
struct RemoveNode {
  std::string node;
  Boot boot = 0;
  uint64_t readmissions = 0;
  // With kUnneeded, the command is refused unless the cluster is whole without the node.
  enum class Grounds : uint8_t { kUnneeded, kOperator } grounds = Grounds::kUnneeded;
  friend bool operator==(const RemoveNode&, const RemoveNode&) = default;
};

// Starts a shard again, without state, after all its replicas were lost. Raises the shard's
// lineage, which counts these new starts.
struct Recover {
  ShardId shard = 0;
  uint64_t lineage = 0;
  friend bool operator==(const Recover&, const Recover&) = default;
};

// Gives up all replicas of a shard that has no primary. Sent when an operator asks for that.
struct DeclareLost {
  ShardId shard = 0;
  uint64_t lineage = 0;
  Epoch epoch = 0;
  friend bool operator==(const DeclareLost&, const DeclareLost&) = default;
};

// Begins a change of the voters. Until the change ends, each decision needs a majority of the old
// voters and a majority of the new ones (P2.4).
struct SetPendingVoters {
  std::vector<VoterId> from;
  std::vector<VoterId> to;
  friend bool operator==(const SetPendingVoters&, const SetPendingVoters&) = default;
};

// Ends a change of the voters: the voters in `pending` become the voters of the register.
struct AdoptPendingVoters {
  std::vector<VoterId> pending;
  friend bool operator==(const AdoptPendingVoters&, const AdoptPendingVoters&) = default;
};

// Changes settings of the whole cluster.
struct SetConfig {
  uint32_t replicas = 0;         // 0 keeps the present value.
  uint32_t min_isr_setting = 0;  // 0 keeps the present value.
  friend bool operator==(const SetConfig&, const SetConfig&) = default;
};

// Sets Bug::forgiven.
struct Forgive {
  Boot boot = 0;
  uint32_t number = 0;

  friend bool operator==(const Forgive&, const Forgive&) = default;
};

// Adds the outline that a type has in a backup to the one in the map, before a restore.
struct AddOutline {
  uint64_t type = 0;
  SharedOutline outline;
  friend bool operator==(const AddOutline&, const AddOutline&) = default;
};

// Raises the format level. Refused unless the programs of all members know the new one (P10.3).
struct RaiseLevel {
  uint32_t level = 0;
  friend bool operator==(const RaiseLevel&, const RaiseLevel&) = default;
};

// Changes the value of a memo. Refused unless its value is `from`, and below kLevelOfMemos. An
// empty value stands for no memo.
struct SetMemo {
  std::string key;
  std::string from;
  std::string to;
  friend bool operator==(const SetMemo&, const SetMemo&) = default;
};
inline constexpr uint32_t kLevelOfMemos = 2;

// Adds a replica to ShardEntry::forked. The primary of `epoch` sends this.
struct ReportFork {
  ShardId shard = 0;
  Epoch epoch = 0;
  ReplicaId replica = 0;
  friend bool operator==(const ReportFork&, const ReportFork&) = default;
};

// Chooses the history with which a forked shard goes on. Sent when an operator asks for that.
struct SettleFork {
  ShardId shard = 0;
  Epoch settled = 0;   // The present value of ShardEntry::settled.
  ReplicaId keep = 0;  // One of the forked replicas, or 0 for the shard's present history.
  friend bool operator==(const SettleFork&, const SettleFork&) = default;
};

// Raises the map's version above that of a forked map which has lost, so that the clients with that
// map take this one (P2.16).
struct SkipVersions {
  uint64_t above = 0;
  friend bool operator==(const SkipVersions&, const SkipVersions&) = default;
};
inline constexpr uint32_t kLevelOfForks = 2;

using Command =
    std::variant<Join, MarkDown, Readmit, AlterIsr, AddLearner, RemoveLearner, MovePrimary, Drain,
                 Leave, Recover, DeclareLost, SetPendingVoters, AdoptPendingVoters, SetConfig,
                 Forgive, RemoveNode, AddOutline, EndGrace, ReportDisk, RaiseLevel, SetMemo,
                 ReportFork, SettleFork, SkipVersions>;

// One of the nodes that create a new cluster together.
struct Founder {
  std::string name;
  Id128 nonce;
  std::vector<std::string> addresses;
  std::string zone;
  std::vector<std::string> roles;
  Id128 storage;
  std::vector<HostedType> types;  // Sorted by id.
  // Join explains these two fields. They are not sent to other founders.
  std::vector<std::string> retires = {};
  bool disk_is_damaged = false;
  uint64_t build = 0;
  uint16_t workers = 1;
  uint32_t known_level = 1;
  std::string troupe_version = {};
};

// Returns the first map of a new cluster with n founders. The founders get the boot numbers 1 to n
// in the order given, and the map gets version n. All shards are spread over the founders that host
// actor types. There must be at least one founder. The founders' names must differ, their actor
// types must fit together, and a founder with durable types needs storage (hosted_types.h). If no
// founder hosts an actor type, all shards are LOST. The map gets the highest format level that all
// founders know.
ClusterState Found(Id128 cluster, ClusterConfig config, std::vector<Founder> founders);

std::string Describe(const Command& command);
const char* Name(NodeState state);
size_t CountUp(const ClusterState& state);  // The number of nodes that are up.
// Returns the first address of each node, except of the node `but`.
std::vector<std::string> AddressesOfNodes(const ClusterState& state, std::string_view but = "");
std::string Describe(const RoleEntry& shard_set);  // Returns a text like "gpu, durable".

}  // namespace troupe
