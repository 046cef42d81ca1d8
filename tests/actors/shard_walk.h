// ShardWalk: runs the real code of a shard's replicas through random steps and faults, and checks
// the answers.
//
// The register, which holds the cluster map, is atomic and applies real commands. Nodes get new
// maps late, and miss some of them. Messages, and whole frames with batches and their answers,
// are lost, duplicated and reordered. Nodes crash, come
// back empty, pause, are cut off, or are marked down although they live. Clocks differ by 1 %.
//
// The state of an actor is the list of calls applied to it, so any two answers can be compared. All
// answers of an actor must be prefixes of one history. No answer may be older than an answer that
// was given before its call began, and no call may be in the history twice.
//
// The replicas of a durable shard have disks, which write late. After a crash the disk has only the
// first few of the waiting writes. The node comes back with this disk, or now and then with an
// empty one.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "frame_port.h"
#include "replica_words.h"
#include "some_updates.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_replica.h"

namespace troupe {

// The kind of a step. A step also has three random numbers, which choose the node and the details.
enum class Act : uint8_t {
  kDeliver,
  kDrop,
  kApply,
  kShowMap,
  kTime,
  kCall,
  kTemp,
  kCollect,
  kTick,
  kAddLearner,
  kMove,
  kRejoin,
  kConfirm,
  kMarkDown,
  kCrash,
  kRestart,
  kPause,
  kResume,
  kPartition,
  kHeal,
  kPump,
  kWork,
  kIsolate,
  kMend,
  kReadAtOld,
  kFinishTurn,
  kReconnect,
  kPassivate,
  kDisk,  // Completes waiting writes on a node's disk. Only for durable shards.
  kEnd,   // Ends all faults. The shard must then answer calls again. Only as the last step.
};
inline constexpr int kActs = 29;

struct Step {
  Act act;
  uint32_t a = 0;
  uint32_t b = 0;
  uint32_t c = 0;
};

class ShardWalk {
 public:
  explicit ShardWalk(uint32_t setup, bool durable = false);
  ~ShardWalk();

  void Do(const Step& step);

  const std::string& violation() const { return violation_; }
  bool over() const;  // True if the shard is lost, or the walk is too long.
  void set_verbose() { verbose_ = true; }

  uint64_t answers = 0;
  uint64_t reads = 0;
  uint64_t leased_reads = 0;
  uint64_t joins = 0;
  uint64_t moves = 0;
  uint64_t restores = 0;

 private:
  static constexpr int kCallsMax = 60;

  struct Call {
    bool write = false;
    int actor = 0;
    int client = 0;
    uint64_t sequence = 0;
    size_t known = 0;  // How many writes of the actor had been answered when this call was made.
    bool answered = false;
  };
  struct Request {
    int node = 0;
    int call = 0;
  };
  struct Sent {
    ReplicaId from = 0;
    ReplicaMessage message;
    std::optional<Request> request;
    std::string frame = {};  // If set, only the target of `message` counts.
  };
  struct Held {
    int call;
    std::string result;
  };
  class Actors;
  // The records that are on a node's disk, and the writes that still wait for the disk.
  struct Disk {
    uint64_t id = 1;
    uint64_t lineage = 0;
    Version position;
    std::map<ActorId, Updates> images;
    std::vector<DiskWrite> log;
    std::deque<DiskWrite> waiting;

    void Do(const DiskWrite& write);
    RestoredReplica Read(absl::Time now) const;
  };
  struct Node {
    bool up = true;
    bool paused = false;
    bool serving = false;  // True if the node's replica serves calls, according to its last report.
    Boot boot = 0;
    uint64_t nonce = 1;
    int drift = 0;
    uint32_t reach = ~0u;
    bool cut_from_register = false;
    uint64_t map_version = 0;
    absl::Duration stalled;
    absl::Time paused_at;
    std::unique_ptr<Actors> actors;
    std::unique_ptr<ShardReplica> replica;
    std::unique_ptr<FramePort> port;
    std::map<HoldToken, Held> held;
    std::optional<uint64_t> confirm;
  };
  struct Confirmation {
    int node;
    Boot boot;
    uint64_t id;
    std::shared_ptr<const ClusterState> seen;
  };

  // ---- Simulated nodes, register and network
  absl::Time Clock(int node) const;
  bool Runs(int node) const { return nodes_[node].up && !nodes_[node].paused; }
  int NodeOf(ReplicaId replica) const;  // The node that runs the replica now, or -1.
  int OwnerOf(ReplicaId replica) const { return owner_.at(replica); }
  bool Change(const Command& command);
  void Show(int node, uint64_t version);
  void Boots(int node, Boot boot);
  void Crash(int node, uint32_t r);
  void WriteToDisk(int node, size_t most);
  void TickNode(int node);
  void CollectAll(int node);
  void Confirm(int node, bool at_once);
  void Take(int node, ReplicaEffects& out);
  void Post(Sent sent);
  void Deliver(const Sent& sent);
  bool Deliverable(const Sent& sent, bool* dead) const;
  void Isolate(int node);
  const ShardEntry& shard() const { return register_->shards[0]; }
  ReplicaId Pick(const std::vector<ReplicaId>& set, uint32_t r) const {
    return set[r % set.size()];
  }
  int ActingPrimary(bool old) const;
  void MarkNodeDown(int node, uint32_t r, bool at_once);

  void Heal();

  // ---- Calls to actors
  int NewCall(bool write, int actor, int client);
  void CallSomewhere(const Step& step);
  void Serve(int node, const Request& request, bool waits);
  void FinishTurn(int node, int actor);
  void TouchTemp(int node);
  void Hold(int node, int call, ReadTicket ticket, std::string result);
  void Answer(int node, const Held& held);

  // ---- Checks of answers and replicas
  void Fail(const std::string& what);
  void CheckStore(int node);
  void CheckSynced(int node, ReplicaId of_primary, Version batch);
  void CheckReceipt(ReplicaId from, const Receipt& receipt);
  void Say(const std::string& what) const;

  ReplicaOptions options_;
  HeartbeatPace pace_;
  const bool durable_;
  std::map<int, Disk> disks_;  // The disk of each node. Only for durable shards.
  int count_ = 3;
  int64_t time_us_ = 10'000'000;
  std::shared_ptr<const ClusterState> register_;
  std::vector<std::shared_ptr<const ClusterState>> history_;
  std::vector<Node> nodes_;
  std::map<ReplicaId, int> owner_;
  std::vector<Sent> network_;
  std::vector<Command> commands_;
  std::vector<Confirmation> confirmations_;
  std::vector<Call> calls_;
  uint64_t sequences_[2] = {0, 0};
  // The state of a test actor is a string with one byte for each write applied to it. For each of
  // the two actors, this is the longest state that any answer has returned so far.
  std::string answered_[2];
  std::map<Epoch, ReplicaId> answered_by_;
  std::map<std::pair<ActorId, Version>, std::string> contents_;
  HoldToken last_token_ = 0;
  int temps_ = 0;
  std::string violation_;
  bool verbose_ = false;
};

}  // namespace troupe
