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
// nodes are late, none is slow. Rules: docs/protocol.md P3.10, P3.24 and P3.25.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/failure_times.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// What a worker tells another node in each frame.
struct HealthReport {
  absl::Duration write;  // The sender's longest wait for its disk in its last round, or zero.
  bool late = false;     // The sender's event loop has been late.
  // The sender finds that the receiver's disk, or the network to the receiver, is slow.
  bool your_disk = false;
  bool your_network = false;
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
  void OnFrameAnswered(ReplicaId from, std::optional<absl::Duration> took);
  void OnBatchesAnswered(ReplicaId from, absl::Duration took);

  // ---- Slowness.
  void OnOwnDisk(absl::Duration took) { own_disk_.Add(took); }
  void OnOwnTick(absl::Duration late) { own_loop_.Add(late); }
  HealthReport ReportFor(ReplicaId to) const;
  // Returns true if the node has just begun to find this one slow.
  bool OnReport(absl::Time now, ReplicaId from, const HealthReport& report);
  // Ends the round of measurements if that is due, and returns the nodes that have become slow, or
  // prompt again. Must be called at least once per heartbeat.
  std::vector<ReplicaId> Judge(absl::Time now);

  // A slow disk matters only to the replicas that are on it.
  enum class Kept : uint8_t { kInMemory, kOnDisk };
  bool IsSlow(ReplicaId replica, Kept kept) const;
  // Returns true if `replica` finds this node slow, for a reason that would not move with a shard.
  bool FindsUsSlow(ReplicaId replica, Kept kept) const;
  // Returns a text that can follow the node's name, such as "is much slower than the other nodes:
  // its disk takes 300 ms". It is empty if the node is not slow.
  std::string WhySlow(ReplicaId replica) const;
  // Returns how long a write to the disk of `replica`, which may be this node, can take before the
  // disk counts as hanging. That is longer while the other disks are slow, too.
  absl::Duration DiskLimit(ReplicaId replica) const;

 private:
  // Measures one kind of wait in rounds of two heartbeats. Only the longest wait of a round counts.
  struct Gauge {
    std::optional<absl::Duration> open;  // The longest wait of the present round.
    std::optional<absl::Duration> last;  // That of the round that has just ended.
    absl::Duration newest, before;       // Those of the last two rounds that had a wait.
    absl::Time measured = absl::InfinitePast();

    void Add(absl::Duration wait) { open = std::max(open.value_or(wait), wait); }
    void EndRound(absl::Time now);
  };
  struct Verdict {
    int score = 0;  // Rises with bad rounds, and falls with good ones.
    bool slow = false;
    absl::Duration wait;                     // Of the last bad round.
    absl::Time last = absl::InfinitePast();  // When the score was last at its limit.
    int relapses = 0;  // Each doubles the time for which the node counts as slow.
  };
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

    Gauge answers, disk;
    absl::Time busy = absl::InfinitePast();  // The last round in which it has answered batches.
    Verdict of_answers, of_disk;
    HealthReport report;
    absl::Time said_late = absl::InfinitePast();
    bool loop_is_cause = false;  // The node's event loop was late when its answers were.
  };

  // Returns nothing if the gauge has measured nothing lately.
  std::optional<absl::Duration> Recent(const Gauge& gauge) const;
  std::optional<absl::Duration> Usual(Gauge Peer::*gauge, ReplicaId but) const;
  bool Weigh(ReplicaId replica, Gauge Peer::*gauge, const Gauge& own, Verdict& verdict);

  const FailureTimes times_;
  std::map<ReplicaId, Peer> peers_;
  Gauge own_loop_, own_disk_;
  absl::Time round_began_ = absl::InfinitePast();
};

}  // namespace troupe
