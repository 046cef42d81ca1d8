// LoadBalance: decides which busy shards of one worker move to less busy nodes, and which shards
// of other nodes this worker accepts (docs/protocol.md P3.23).
//
// A worker compares its load only with the linked worker of each other node, which has the same
// shards if the nodes have equally many workers. A worker that has been busy for some time asks the
// other nodes for their loads, and offers one shard to one of them. If that node accepts, the usual
// hand-over moves the primary. LoadBalance also checks the moves that even out the numbers of
// primaries (P3.20), so that they do not bring a busy shard back.
//
// Does no I/O and reads no clock. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/plan.h"
#include "troupe/ops/load/shard_loads.h"

namespace troupe {

// A message between two workers. modules/ops/load.capnp explains the fields.
struct LoadMessage {
  enum class Kind : uint8_t {
    kQuestion,
    kReport,
    kOfferForLoad,
    kOfferForCount,
    kAcceptForLoad,
    kAcceptForCount,
  } kind = Kind::kQuestion;
  uint16_t load = 0;
  ShardId shard = 0;
  Epoch epoch = 0;
  uint16_t shard_load = 0;

  bool is_reply() const { return kind == Kind::kReport || kind >= Kind::kAcceptForLoad; }
};

// A move of a busy shard away from this worker, with the loads that are the reason for the move.
struct LoadMove {
  ShardId shard = 0;
  ReplicaId to = 0;
  WorkerShare shard_load = 0;
  WorkerShare load_here = 0;
  WorkerShare load_there = 0;
};

// What the worker has to do.
struct LoadEffects {
  std::vector<std::pair<ReplicaId, LoadMessage>> send;
  std::optional<LoadMove> move_for_load;
  std::vector<WantedMove> moves_for_count;
};

class LoadBalance {
 public:
  // A worker is busy from this load on. Below it, calls hardly wait for each other.
  static constexpr WorkerShare kBusy = 500;
  // A worker offers a shard only after it was busy in this many measurements in a row.
  static constexpr int kBusyPeriods = 5;
  // A shard with less load is not worth a move.
  static constexpr WorkerShare kWorthMoving = 50;
  // The minimum gain of a move: the new node's load, including the shard, must be at least this
  // much below the old node's present load. This keeps a shard from bouncing back and forth,
  // because a move back must meet the same condition.
  static constexpr WorkerShare kGainMin = 200;
  // After a move because of its load, a shard stays on its new node for this time.
  static constexpr absl::Duration kStay = absl::Minutes(2);
  // Load limits for moves that only even out the number of primaries per node. A shard whose load
  // is at most kLight moves without any check of loads. A heavier shard is always accepted if the
  // receiving worker's load stays within kRelaxed. The limits are below kWorthMoving and kBusy, so
  // that such a move does not trigger a move for load.
  static constexpr WorkerShare kLight = 20;
  static constexpr WorkerShare kRelaxed = 400;

  // This object belongs to worker number `worker`, out of the node's `workers` workers. `self`
  // identifies the node's process (its boot number, which is new at each start).
  LoadBalance(ReplicaId self, size_t worker, size_t workers)
      : self_(self), worker_(worker), workers_(workers), loads_(self) {}

  LoadEffects OnMeasured(absl::Time now, const ClusterState& map, const LoadMeasurement& measured);
  // Handles a message from a worker on the node `from`. The caller need not validate `message`.
  LoadEffects OnMessage(absl::Time now, const ClusterState& map, ReplicaId from,
                        const LoadMessage& message);
  // Takes the moves of primaries that PlanMoves() has planned for this node, without regard to
  // load. Lets nearly idle shards move as planned. In place of a busier shard, picks the least busy
  // one that can move to the same node. The caller keeps passing the planned moves until the
  // cluster map shows that they are no longer needed.
  LoadEffects OnPlannedMoves(absl::Time now, const ClusterState& map,
                             std::span<const WantedMove> planned);

 private:
  // What this worker knows about its linked worker on another node.
  struct Peer {
    bool takes_part = false;  // The peer has sent a message.
    // When this worker first offered the peer a shard to even out the numbers of primaries.
    absl::Time first_offer = absl::InfiniteFuture();
  };

  bool Leads(const ClusterState& map, ShardId shard) const;
  bool Stays(absl::Time now, ShardId shard) const;
  bool MayGive(absl::Time now, const ClusterState& map, ShardId shard) const;
  LoadMessage OfferOf(absl::Time now, const ClusterState& map, LoadMessage::Kind kind,
                      ShardId shard) const;
  void OfferBest(absl::Time now, const ClusterState& map, LoadEffects& out);
  LoadMessage ReplyTo(absl::Time now, const ClusterState& map, ReplicaId from,
                      const LoadMessage& message);
  void OnAccepted(absl::Time now, const ClusterState& map, ReplicaId from,
                  const LoadMessage& message, LoadEffects& out);
  ShardId LeastBusy(absl::Time now, const ClusterState& map, const WantedMove& move,
                    const std::set<ShardId>& taken) const;
  bool IgnoresOffers(absl::Time now, ReplicaId node);

  const ReplicaId self_;
  const size_t worker_;
  const size_t workers_;
  ShardLoads loads_;
  uint64_t measured_version_ = 0;  // Of the map at the last measurement.
  int busy_periods_ = 0;           // Counts only measurements while the cluster was calm.
  ReplicaSet others_;              // The other UP nodes with actor types, at the last measurement.
  std::map<ReplicaId, Peer> peers_;
  std::map<ShardId, absl::Time> stays_until_;

  // The state of one attempt to move a shard to a less busy node: the loads that other nodes have
  // reported, and the move offered, if any. An attempt lasts at most from one load measurement to
  // the next.
  struct Attempt {
    std::map<ReplicaId, WorkerShare> reports;
    std::optional<WantedMove> offered;
  };
  std::optional<Attempt> attempt_;
};

}  // namespace troupe
