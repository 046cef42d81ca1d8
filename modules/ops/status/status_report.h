// StatusReport: the status of a cluster, as `troupe status` shows it.
//
// The cluster's map says which nodes have which shards. The answers of the nodes say how many
// actors run on each node, and which nodes seem alive. All numbers are counts. ToJson() returns one
// JSON object in one line. Its keys are in status_json.cc.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/calls/call_times.h"
#include "troupe/actors/calls/long_turn.h"
#include "troupe/actors/client.h"
#include "troupe/actors/replication/stalled_shard.h"
#include "troupe/actors/shard/tally.h"
#include "troupe/actors/worker/top_entry.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/machine_figures.h"

namespace troupe {

// Within this time, gossip has corrected the rumour that a node which is back is dead.
inline constexpr absl::Duration kGossipHeals = absl::Seconds(10);

// Something that has happened to the cluster: see ClusterEvent in cluster_log.h.
struct PastEvent {
  absl::Duration ago;
  std::string subject;
  std::string text;
  bool is_trouble = false;
};

// What has become of the workflows of one method on a node.
struct WorkflowCounts {
  uint64_t ended = 0;
  uint64_t failed = 0;  // Of these, the ones with an undeclared error.
  uint64_t got_stuck = 0;
};

// The answer of one node, or the reason why it did not answer.
struct NodeAnswer {
  std::string node;
  Boot boot = 0;
  std::string trouble;  // Why the node did not answer. Empty if it did.
  std::string notice;   // A message for the operator, or empty.
  std::string coordinator;
  uint64_t map_version = 0;
  uint64_t actors = 0;         // Actors that are active on this node.
  uint64_t stored_actors = 0;  // Actors of which this node has a replica.
  uint64_t serving = 0;        // Shards that this node serves as their primary.
  uint64_t calls = 0;          // Calls answered since the node started.
  uint64_t suspended = 0;      // Actors that are suspended because they failed too often.
  std::vector<std::string> suspended_actors;  // Some suspended actors, as "TYPE/KEY: reason".
  // The state of each node according to gossip: alive, suspect, down or left. The key is the node's
  // name.
  std::map<std::string, std::string> members;
  // Why other nodes get no work from this one although they run, by their names.
  std::map<std::string, std::string> troubles = {};
  std::vector<StalledShard> stalled;
  std::vector<PastEvent> events;  // The oldest is first.
  std::string version;            // The version of troupe.
  absl::Time clock;               // The node's wall clock when it answered.
  uint32_t workers = 0;
  MachineFigures figures;
  std::map<uint64_t, CallTotals> call_figures = {};  // The calls to actors, by type.
  absl::Duration blocked = {};  // How long event loops have been blocked since the node started.
  std::vector<LongTurn> long_turns = {};  // Some methods that have been running for long.
  Tally paused_runs = {}, dead_letters = {};
  std::vector<TopEntry> top = {};
  uint32_t trust = 0;  // See TrustFingerprint().
  bool checks_rights = false;
  CallsByMethod methods = {};  // The same calls as in `call_figures`.
  // For how long the process has been running without a pause.
  absl::Duration steady_for = absl::InfiniteDuration();
  // These two count from the start of the node.
  std::map<std::string, WorkflowCounts> workflows = {};
  uint64_t new_dead_letters = 0;
  std::string worsening = {};   // See BuildWatch.
  bool disk_is_low = false;     // The node's disk takes no more state.
  bool memory_is_full = false;  // Actors with a replica on this node cannot grow.
  bool is_stranded = false;     // No majority of the voters answers this node.
  uint64_t losses = 0;          // See WorkerStatus::losses.
};

struct NodeRow {
  std::string name;
  Boot boot = 0;
  std::string state;  // According to the map: up, draining or down.
  std::string seen;   // The worst state that any node reports for this node: alive, suspect, down;
  // or starting, if a new process has not joined yet.
  std::string address;
  std::string zone;
  uint64_t primaries = 0;
  uint64_t replicas = 0;  // In-sync replicas on this node, including primaries.
  uint64_t learners = 0;
  std::vector<std::string> types;  // The types that the node hosts, sorted.
  NodeAnswer answer;
  // What has crashed the node's process or blocks it. Empty if nothing is known.
  std::string bug = {};
  bool blocked = false;  // That bug is no crash.
  uint64_t build = 0;
  bool keeps_crashing = false;  // See ReplicaNodes::KeepsCrashing().
  bool stopped = false;   // It has ended in order, or is about to. See NodeEntry::will_return.
  uint64_t reserved = 0;  // Shards that keep the place of its replica.
  std::string troupe_version = {};  // These two are from the map, so known of a node that is down.
  uint32_t known_level = 1;
  bool disk_is_low = false;  // According to the map or to the node.

  // Returns true if a new process of the node runs, but is no member yet. So it cannot answer.
  bool is_joining() const { return seen == "starting" && !answer.trouble.empty(); }
};

// A crash of a node within the last hour, whether or not an actor is to blame.
struct CrashRow {
  std::string node;
  absl::Time at;
  absl::Duration ago;
  std::string text;
  Boot boot = 0;  // Of the process that has crashed.
  uint64_t build = 0;
};

// A method of which a high share of the recent calls has failed with undeclared errors.
struct FailingMethod {
  std::string name;
  std::vector<std::string> nodes;  // Where that share is high.
  CallCounts recent;               // On these nodes.
  std::string example;             // An actor and its error. Empty without the right to see them.
};

// How many shards are moving to one node, and why.
struct MoveRow {
  enum class What : uint8_t { kReplicas, kPrimaries } what = What::kReplicas;
  enum class Why : uint8_t {
    kBalance,  // The node has fewer replicas or primaries than its share.
    kDrain,    // Another node is leaving.
    kRepair,   // Replicas are missing.
  } why = Why::kBalance;
  std::string to;
  uint64_t count = 0;
};

struct StatusReport {
  std::string cluster;
  uint64_t version = 0;
  uint32_t format_level = 1;
  Restoration restoration;
  std::string coordinator;  // The coordinator that most nodes name. Empty if none does.
  std::vector<std::string> voters;
  ClusterConfig config;
  std::vector<NodeRow> nodes;       // Sorted by name, without nodes that have left.
  std::vector<HostedType> types;    // All types that the nodes host or once hosted.
  std::vector<std::string> hosted;  // Names of the types that a node hosts now, sorted.
  uint64_t nodes_up = 0;
  uint64_t hosting_nodes_up =
      0;  // Nodes that are up and host types. Only these nodes have replicas.
  std::vector<RoleEntry> roles;
  // The number of replicas that the nodes that are up can give to every shard; at most
  // `config.replicas`. This is the minimum over all shards, because a shard can only use nodes that
  // host its actor types.
  uint64_t replicas_possible = 0;
  uint64_t shards = 0;
  uint64_t no_primary = 0;
  uint64_t lost = 0;
  // Shards that have a primary, but fewer replicas than a change needs, and no nodes for enough.
  uint64_t unwritable = 0;
  // Like `unwritable`, but there are enough nodes, whose replicas have to catch up.
  uint64_t catching_up = 0;
  // Shards whose actors cannot grow, because too few of their replicas have room on their disks.
  uint64_t out_of_disk = 0;
  // Numbers of the shards without a primary, as `troupe declare-lost` expects them.
  std::vector<ShardId> waiting_shards;
  std::vector<ShardId> lost_shards;
  // Shards that refuse changes because they have two histories, and the nodes with the other one.
  std::vector<ShardId> forked_shards;
  std::vector<std::string> forked_nodes;
  std::vector<StalledShard> stalled;  // Sorted by shard number.
  // Number of shards that their primary in the map does not serve yet. It may still lack that map.
  uint64_t starting = 0;
  // Number of shards with fewer in-sync replicas than `config.replicas`, although enough nodes for
  // more replicas are up.
  uint64_t under_replicated = 0;
  uint64_t awaiting =
      0;  // Of these, the shards that make no new replica because they wait for a node.
  std::map<size_t, uint64_t> isr_sizes;  // Number of shards for each number of in-sync replicas.
  std::vector<MoveRow> moves;            // Sorted by `what` and `why`.
  // About how many replicas must still move until each node has its share, in addition to the
  // replicas in `moves`.
  uint64_t replicas_to_move = 0;
  // Nodes that are up or draining according to the map, but that have not answered, or are dead
  // according to other nodes. The map may be older than the failure of such a node.
  std::vector<std::string> gone;
  // Shards that cannot answer calls, because their primary or too many of their replicas are on
  // nodes in `gone`.
  std::vector<ShardId> unled;
  // True if so many voters are gone or cut off, marked down or not, that the cluster cannot change
  // its map.
  bool stands_still = false;
  // If so, the shards that serve no write, because they would need a new map to do without a node.
  uint64_t frozen = 0;
  uint64_t suspended = 0;         // Suspended actors on all nodes that answered.
  std::vector<std::string> bugs;  // The last crashes and endless loops of actors, the oldest first.
  std::vector<CrashRow> crashes;  // The oldest first.
  std::vector<PastEvent> events;  // From the node that remembers the oldest event.
  Tally paused_runs, dead_letters;     // Of all nodes that answer.
  CallCounts recent_calls;             // Likewise. See kRecentCalls.
  std::vector<FailingMethod> failing;  // The one with the most failures is first.

  std::vector<TopEntry> TopOf(TopEntry::Kind kind) const;  // Of all nodes, the highest first.

  // Returns true if the node has crashed just now, or another process answers for it than the map
  // knows. That explains why other nodes do not hear it.
  bool IsRestarting(const NodeRow& node) const;
  // Returns true if the node answers here, and has been running without a pause for long enough
  // that all nodes must have heard from it. Only then is its silence evidence about the network.
  bool RunsSteadily(const NodeRow& node) const;
  // Returns true if no node has answered. Then the report says nothing about the cluster's health.
  bool blind() const;

  bool serves_all() const {
    return forked_shards.empty() && no_primary + lost + unwritable + catching_up == 0 &&
           unled.empty() && stalled.empty();
  }
  // Returns true if each shard has a primary that answers, each shard has as many replicas as are
  // possible, and no node is in `gone`.
  bool shards_are_whole() const {
    return forked_shards.empty() && no_primary == 0 && lost == 0 && unwritable == 0 &&
           under_replicated == 0 && starting == 0 && gone.empty() && stalled.empty();
  }
  // Returns true if also no node is down or draining. Then any one node may be stopped.
  bool healthy() const { return shards_are_whole() && nodes_up == nodes.size(); }
};

// Returns the name of a method for people. `types` are those of the cluster map.
std::string NameOfMethod(const CallsByMethod::key_type& method,
                         const std::vector<HostedType>& types);
// Fills in `moves` and `replicas_to_move` of `report`: which replicas and primaries are moving to
// other nodes according to `map`.
void FindMoves(const ClusterState& map, StatusReport& report);
StatusReport MakeStatusReport(const ClusterState& map, const std::vector<NodeAnswer>& answers);
// Reads a wire::StatusFrame. Throws if it is malformed.
NodeAnswer ReadAnswer(const Payload& payload);
// Asks one node for its status. If it does not answer within `limit`, NodeAnswer::trouble says why.
kj::Promise<NodeAnswer> AskForStatus(Client& client, const std::string& node, absl::Duration limit);
// Asks all nodes in the client's map for their status. Waits for each answer for at most `limit`.
// The client must have a map.
kj::Promise<StatusReport> AskForStatus(Client& client, absl::Duration limit);

enum class Paint : uint8_t { kPlain, kColours };
std::string ToTable(const StatusReport& report, Paint paint);
std::string ToJson(const StatusReport& report);
Json JsonOf(const StatusReport& report);  // Like ToJson(), but without the line end.

}  // namespace troupe
