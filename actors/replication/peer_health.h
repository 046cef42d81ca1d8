// PeerHealth: all that one worker knows about the health of the other nodes: how long they take to
// answer and to write to their disks, and whether they are silent or slow.
//
// Does no I/O and reads no clock. Not thread-safe. One per worker, shared by its shards, so that
// all of them know what one shard learns. Of each node, it sees only the worker that it is linked
// to.
//
// A node is *silent* if it does not answer at all. The time limit follows its recent answers,
// because a busy node that is removed from the ISR must catch up, and so gets even busier. A
// node is *slow* if it does answer, but again and again much later than the other nodes. If all
// nodes are late, none is slow, and neither is one that is only far away. Rules: docs/protocol.md
// P3.10, P3.24 and P3.25.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/replication/slow_verdict.h"
#include "troupe/actors/replication/slowness.h"
#include "troupe/actors/replication/wait_gauge.h"
#include "troupe/membership/failure_times.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// What a worker tells another node in each frame.
struct HealthReport {
  absl::Duration write;  // The sender's typical wait for its disk in its last round, or zero.
  absl::Duration late;   // How late its event loop has typically been in its last two rounds.
  int busy_percent = 0;  // The share of that time in which the loop has worked.
  // False while the sender gets snapshots. It then has more to do than the others, for a while.
  bool comparable = true;
  // The sender finds that the receiver's disk is slow, or that its answers are slow for a cause
  // that would not move with a shard.
  bool your_disk = false;
  bool your_answers = false;
};

class PeerHealth {
 public:
  explicit PeerHealth(FailureTimes times = {}) : times_(times) {}

  // Must be called when the replica no longer exists.
  void Forget(ReplicaId replica) { peers_.erase(replica); }

  // ---- Silence.
  // Notes that a replica on the node `from` has answered a message, and how long that took.
  void OnAnswer(absl::Time now, ReplicaId from, absl::Duration took);
  // Notes that `replica` was treated as silent. If it answers after all, that was a false alarm,
  // and the next limit is twice as long.
  void OnGivenUp(ReplicaId replica) { peers_[replica].given_up = true; }
  // Returns how long to wait for an answer of `replica`: `least`, or longer if it has been late.
  absl::Duration Limit(absl::Time now, ReplicaId replica, absl::Duration least) const;
  // Returns how long the slowest answer of `replica` in the last 5 to 10 s has taken.
  absl::Duration Slowest(ReplicaId replica) const;

  struct Silence {
    absl::Duration length;
    bool vanished = false;  // Not even the node's kernel acknowledges what is sent.
  };
  // Called before each heartbeat to `replica`. `ran` is the reading of a clock that stops while
  // this worker is blocked. `acknowledged` is Delivery::acknowledged of the link, or 0. Returns a
  // Silence once when the node is found silent, and once more if it then vanishes.
  std::optional<Silence> OnHeartbeat(absl::Time now, absl::Duration ran, ReplicaId replica,
                                     uint64_t acknowledged);
  // Returns true if the worker of `replica` is silent, although its kernel gets what is sent.
  bool StandsStill(ReplicaId replica) const;
  // Called for each frame in which `from` answers. `took` is set if the frame was timed.
  void OnFrameAnswered(absl::Time now, ReplicaId from, std::optional<absl::Duration> took);
  void OnBatchesAnswered(absl::Time now, ReplicaId from, absl::Duration took);

  // ---- Slowness.
  // Sets the zone of `replica`, or nullopt if that is the zone of this node.
  void SetOtherZone(ReplicaId replica, std::optional<std::string> zone) {
    peers_[replica].other_zone = std::move(zone);
  }
  void OnOwnFlush(absl::Time now, absl::Duration took) { own_disk_.Add(now, took); }
  // For any read or write of the disk, also one that is still under way. Only long ones count.
  void OnOwnDisk(absl::Duration took) {
    if (took > times_.prompt) own_disk_.RaiseTo(took);
  }
  void OnOwnTick(absl::Time now, absl::Duration late);
  void OnOwnSnapshot(absl::Time now) { got_snapshot_ = now; }
  HealthReport ReportFor(ReplicaId to) const;
  // Returns true if the node has just begun to find this one slow.
  bool OnReport(ReplicaId from, const HealthReport& report);
  // Must be asked at least once per heartbeat. If it returns true, call Judge().
  bool RoundIsOver(absl::Time now) const { return now >= round_began_ + 2 * times_.heartbeat; }
  // Ends the round of measurements, in which this worker has worked for `busy_percent` of the time.
  // Returns the nodes that have become slow, or prompt again.
  std::vector<ReplicaId> Judge(absl::Time now, int busy_percent);
  // Returns true if the worker should flush its log although it has nothing to write. While some
  // disk counts as slow, all must be measured, or it would get its work back whenever writes pause.
  bool WantsFlush() const;

  // A slow disk matters only to the replicas that are on it.
  enum class Kept : uint8_t { kInMemory, kOnDisk };
  bool IsSlow(ReplicaId replica, Kept kept) const;
  // Returns true if `replica` finds this node slow, for a reason that would not move with a shard.
  bool FindsUsSlow(ReplicaId replica, Kept kept) const;
  std::optional<Slowness> WhySlow(ReplicaId replica) const;  // Nothing if it is not slow.
  // Returns how long a write to the disk of `replica`, which may be this node, can take before the
  // disk counts as hanging. That is longer while the other disks are slow, too.
  absl::Duration DiskLimit(ReplicaId replica) const;

 private:
  struct Peer {
    absl::Time window_began = absl::InfinitePast();
    absl::Duration slowest;         // The slowest answer since window_began.
    absl::Duration slowest_before;  // The slowest answer in the previous window.
    bool given_up = false;
    int false_alarms = 0;
    absl::Time last_alarm = absl::InfinitePast();

    // By the clock `ran`: the oldest unanswered heartbeat, and when `acknowledged` last changed.
    std::optional<absl::Duration> unanswered;
    absl::Duration delivered;
    uint64_t acknowledged = 0;
    std::optional<Silence> told;  // What OnHeartbeat() has returned for the present silence.
    bool stands_still = false;

    std::optional<std::string> other_zone;
    WaitGauge answers, disk;
    absl::Time busy = absl::InfinitePast();  // The last round in which it has answered batches.
    SlowVerdict of_answers, of_disk;
    HealthReport report;
    bool reported = false;  // `report` is of the present round.
  };

  // Returns nothing if the gauge has measured nothing lately.
  std::optional<absl::Duration> Recent(const WaitGauge& gauge) const;
  bool IsBusy(const Peer& peer) const { return peer.busy > round_began_ - times_.probation; }
  std::optional<absl::Duration> Usual(WaitGauge Peer::*gauge, ReplicaId but) const;
  absl::Duration DistanceTo(const Peer& peer) const;
  bool IsCommon(ReplicaId replica, absl::Duration wait) const;
  bool HasMoreWork(ReplicaId replica) const;
  bool IsMuchLonger(absl::Duration wait, absl::Duration usual, const SlowVerdict& verdict) const;
  void WeighAnswers(ReplicaId replica, Peer& peer);
  void WeighDisk(ReplicaId replica, Peer& peer);

  const FailureTimes times_;
  std::map<ReplicaId, Peer> peers_;
  WaitGauge own_loop_, own_disk_;
  HealthReport own_;  // What this worker says about itself.
  int last_busy_percent_ = 0;
  absl::Time got_snapshot_ = absl::InfinitePast();
  absl::Time round_began_ = absl::InfinitePast();
};

}  // namespace troupe
