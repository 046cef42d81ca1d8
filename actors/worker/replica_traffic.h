// ReplicaTraffic: sends and receives messages between the replicas of shards on this worker and the
// replicas of the same shards on other nodes.
//
// Used on one event loop only. All messages to one node from the same turn of the event loop go
// into one frame. A node gets new batches of changes only when it has acknowledged the previous
// ones. So a slow node gets fewer and larger batches.
//
// If nodes have unequal numbers of workers, a frame also has messages for other workers. They are
// passed on, and those workers reply on their own links.
//
// Primaries that have nothing to do send no heartbeats. Instead, the worker sends one heartbeat for
// all of them to each node that has a replica, and tells them if this node does not answer
// (docs/protocol.md P3.24).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/rpc/small_message.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

class ReplicaTraffic {
 public:
  ReplicaTraffic(WorkerSelf& self, LinkPool& links, LocalShards& local_shards)
      : self_(self), links_(links), local_shards_(local_shards) {}
  KJ_DISALLOW_COPY(ReplicaTraffic);

  // Keeps a link to each node in the newest cluster map.
  void OnMap();
  // Notes that the replica of `shard` may have messages to send. They are sent at the end of this
  // turn of the event loop.
  void Touch(ShardId shard);
  void SendTo(ReplicaId replica, const ReplicaMessage& message);

  // Handles a frame of messages between replicas. `answer` is true if the other node has opened the
  // link. The replies then go back on the same link.
  void OnFrame(Link& link, ReplicaId from, Frame& frame, bool answer);
  // Handles a frame on a link that this node has opened to `node`.
  void OnOwnFrame(const std::string& node, Link& link, Frame& frame) {
    OnFrame(link, peers_[node].replica, frame, /*answer=*/false);
  }
  // Takes messages that another worker of this node has received.
  void OnForwarded(ReplicaId from, std::string_view messages);
  void OnClosed(Link& link);  // For a link that another node has opened.
  void OnLinkUp(const std::string& node);
  Boot OnLinkDown(const std::string& node);  // Returns the node's boot number, or 0 if unknown.

  // Sends the worker's heartbeats at the end of this turn of the event loop, if they are due.
  // Reports the nodes that have not answered earlier ones, to WorkerControl and to the primaries.
  void SendHeartbeats(absl::Time now);
  // Tells the primaries which nodes have become slow or prompt. `late` is the delay of this tick.
  void JudgePeers(absl::Time now, absl::Duration late);
  std::map<std::string, std::string> SlowNodes() const;  // Why each slow node is slow, by its name.
  // Returns the time at which SendHeartbeats() has something to do.
  absl::Time NextWork() const;

 private:
  static constexpr size_t kLearnerBytesAtFirst = 16 << 10;

  struct Peer {
    ReplicaId replica = 0;
    std::string queue;
    bool queue_has_batch = false;
    uint64_t next_number = 1;
    uint64_t in_flight = 0;  // Number of the unacknowledged frame with batches, or 0.
    // Number of the unacknowledged frame with snapshots for learners, or 0.
    uint64_t snapshots_in_flight = 0;
    absl::Time snapshots_sent;
    absl::Time batches_sent;
    bool heartbeat_due = false;  // The next frame is a heartbeat of the worker.
    bool apart = false;          // The peer or this node is marked down.
    bool no_room = false;        // The node's last answer said that its disk is full.
    // How many bytes of batches each learner gets in one frame. The value adapts to the speed of
    // the link, so that a learner's backlog delays neither heartbeats nor the batches of other
    // shards.
    size_t learner_bytes = kLearnerBytesAtFirst;
    bool has_backlog = false;  // The frame in flight has left batches behind.
    absl::Duration fastest_answer = absl::InfiniteDuration();

    void OnBatchesAnswered(absl::Duration took);
    void Disconnect();
  };
  using Peers = std::map<std::string, Peer>;  // By node name.

  // The node whose messages are being handled, and which gets the replies.
  struct Asker {
    ReplicaId replica = 0;  // 0 if nobody expects replies.
    // The link that the node has opened. Null if another worker has forwarded the messages.
    Link* link = nullptr;
  };

  // A primary may ask a new replica for its report before this node has created that replica, or
  // has read it from the disk. The request then waits here, because the primary would retry it only
  // after `resend_after`.
  struct EarlyRequest {
    Asker from;
    ReplicaMessage message;
  };

  void EndTurn();
  void AskAgain(ReplicaId replica);
  void LookForSilence(absl::Time now, const std::string& node, ReplicaId replica);
  void OnAnswer(absl::Time now, Peer& peer, Frame& frame);
  void Flush(const std::string& node, Peer& peer);
  void SendSnapshots(absl::Time now, const std::string& node, Peer& peer);
  // Null unless `replica` is the current process of another node.
  Peers::value_type* PeerOf(ReplicaId replica);
  void Reply(size_t bytes, uint64_t acknowledges);
  void SendFrame(Link& link, std::string& queue, size_t bytes, uint64_t number,
                 uint64_t acknowledges = 0);
  void HandleMessages(std::string_view messages, ReplicaId from);
  void AnswerEarlyRequest(ShardId shard);
  void OnSnapshotsTaken(Peer& peer);

  WorkerSelf& self_;
  LinkPool& links_;
  LocalShards& local_shards_;
  Peers peers_;
  Asker asker_;  // Set only while this worker handles messages.
  std::string replies_;
  std::map<ShardId, EarlyRequest> early_;
  SmallMessage header_;  // Reused for all frames.
  wire::ReplicaFrame::Builder frame_ = header_.initRoot<wire::ReplicaFrame>();
  bool collecting_ = false;  // True while EndTurn() runs, which sends new messages itself.
  ShardList touched_;
  ShardList ending_;  // The contents of `touched_` when EndTurn() began.
  // Shards that may have messages for a node which is not ready for more.
  ShardList unsent_;
  Deferred end_turn_{[this] { EndTurn(); }};
  absl::Time next_heartbeats_ = absl::InfinitePast();
};

}  // namespace troupe
