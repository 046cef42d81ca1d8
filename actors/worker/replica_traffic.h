// ReplicaTraffic: sends and receives messages between the replicas of shards on this worker and the
// replicas of the same shards on other nodes.
//
// Used on one event loop only. All messages to one node from the same turn of the event loop go
// into one frame. A node gets new batches of changes only when it has answered the previous frame
// with batches (docs/protocol.md P3.33). So a slow node gets fewer and larger batches.
//
// If nodes have unequal numbers of workers, a frame also has messages and batches for other
// workers. They are passed on, and those workers reply on their own links.
//
// Primaries that have nothing to do send no heartbeats. Instead, the worker sends one heartbeat for
// all of them to each node that has a replica, and tells them if this node does not answer
// (P3.24).
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/replication/owed_answers.h"
#include "troupe/actors/replication/rounds.h"
#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/rpc/link_pool.h"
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
  void Send(const ReplicaEffects::Outgoing& outgoing);
  // Sends the answers that have waited until the log has this entry (WorkerDisk::last_entry()).
  void OnFlushed(uint64_t entry);

  // Handles a frame on a link that another node has opened. The replies go back on the same link.
  void OnFrame(Link& link, Frame& frame);
  // Handles a frame on a link that this node has opened to `node`.
  void OnOwnFrame(const std::string& node, Frame& frame);
  // Takes the part of a frame that another worker of this node has passed on.
  void OnForwarded(ReplicaId from, std::string_view frame);
  void OnClosed(Link& link);  // For a link that another node has opened.
  void OnLinkUp(const std::string& node, Link& link);
  Boot OnLinkDown(const std::string& node);  // Returns the node's boot number, or 0 if unknown.

  // Sends the worker's heartbeats at the end of this turn of the event loop, if they are due.
  // Reports the nodes that have not answered earlier ones, to WorkerControl and to the primaries.
  void SendHeartbeats(absl::Time now);
  // Tells the primaries which nodes have become slow or prompt. `late` is the delay of this tick.
  void JudgePeers(absl::Time now, absl::Duration late);
  std::map<std::string, Slowness> SlowNodes() const;  // Why each slow node is slow, by its name.
  // Returns the time at which SendHeartbeats() has something to do.
  absl::Time NextWork() const;

 private:
  static constexpr size_t kLearnerBytesAtFirst = 16 << 10;

  struct Peer {
    Peer(ReplicaTraffic& traffic, std::string node, ReplicaId replica);
    ReplicaId replica() const { return rounds.target(); }

    const std::string node;
    Link* link = nullptr;  // The link that this worker has opened, while it is up.
    Rounds rounds;
    // The shards that may have batches for the node, and those that may have parts of snapshots.
    ShardList batches, snapshots;
    // Number of the frame with snapshots that is unanswered or causes a pause, or 0.
    uint64_t snapshots_in_flight = 0;
    bool heartbeat_due = false;  // The next frame is a heartbeat of the worker.
    bool apart = false;          // The peer or this node is marked down.
    bool no_room = false;        // The node's last answer said that its disk is full.
    // How many bytes of batches each learner gets in one frame. The value adapts to the speed of
    // the link, so that a learner's backlog delays neither heartbeats nor the batches of other
    // shards.
    size_t learner_bytes = kLearnerBytesAtFirst;
    bool has_backlog = false;    // The frame in flight has left batches behind.
    size_t bytes_in_flight = 0;  // Of the frame with batches that is under way.
    absl::Duration fastest_answer = absl::InfiniteDuration();

    void OnBatchesAnswered(absl::Duration took);
    void Disconnect();
  };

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
  void LookForSilence(absl::Time now, const Peer& peer);
  int MeasureBusyPercent(absl::Time now);
  void AddBatches(absl::Time now, Peer& peer);
  void SendSnapshots(absl::Time now, Peer& peer);
  // Null unless `replica` is the current process of another node.
  Peer* PeerOf(ReplicaId replica);
  Peer* PeerOf(const std::string& node);
  void SendTo(ReplicaId replica, const ReplicaMessage& message);
  void SendReplies(FrameHead& head, std::string_view body);
  void SendFrame(Link& link, FrameHead& head, std::string_view body);
  void TakeHealth(ReplicaId from, const FrameHead& head);
  void OnAnswer(absl::Time now, Peer& peer, const ReplicaFrame& frame);
  TakenBatches TakeBody(absl::Time arrived, ReplicaId from, const ReplicaFrame& frame);
  void TakeMessage(absl::Time arrived, ReplicaId from, const ReplicaMessage& message);
  void AnswerEarlyRequest(ShardId shard);
  void OnSnapshotsTaken(Peer& peer, absl::Duration took);

  WorkerSelf& self_;
  LinkPool& links_;
  LocalShards& local_shards_;
  std::vector<std::unique_ptr<Peer>> peers_;
  Asker asker_;  // Set only while this worker handles messages.
  FrameWriter replies_{[this](FrameHead& head, std::string_view body) { SendReplies(head, body); }};
  OwedAnswers<Link*> owed_;
  std::map<ShardId, EarlyRequest> early_;
  bool collecting_ = false;  // True while EndTurn() runs, which sends new messages itself.
  ShardList touched_;
  ShardList ending_;  // The contents of `touched_` when EndTurn() began.
  Deferred end_turn_{[this] { EndTurn(); }};
  absl::Time next_heartbeats_ = absl::InfinitePast();
  // When the present round of PeerHealth began, and the worker's times then.
  absl::Time judged_ = absl::InfinitePast();
  ThreadTime times_when_judged_;
  // The log has been flushed in this round, or a flush was asked for only to measure it.
  enum class Flush : uint8_t { kNone, kAskedFor, kDone } flush_ = Flush::kNone;
};

}  // namespace troupe
