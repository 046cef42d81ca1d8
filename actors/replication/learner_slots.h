// LearnerSlots: limits how many learners on one node a worker brings up to date at the same time.
//
// Not thread-safe; one per worker. A node that comes back has a learner of every shard. If the
// worker sent data to all these learners at once, calls, leases and heartbeats would be delayed the
// whole time. But a small shard costs mostly round trips, so more of these go at once, and one new
// cluster map can then admit them all. Shards that cannot answer calls without another replica come
// first.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class LearnerSlots {
 public:
  static constexpr int kPerNode = 4;  // Of large shards.
  // The value is the weight of a slot: eight small shards count as one large shard.
  enum class Size : uint8_t { kSmall = 1, kLarge = 8 };

  // Why a shard needs the learner. kToAnswer: the shard cannot answer calls without another
  // replica. kToBeWhole: the shard only lacks a spare replica.
  enum class Need : uint8_t { kToAnswer, kToBeWhole };
  // Called when a slot is free again. `shard` is a shard that was refused a slot earlier. Its
  // primary should now call Take() again.
  using OnFree = std::function<void(ShardId shard)>;
  // A taken slot. The slot is free again when the last reference to this object is gone. May
  // outlive the LearnerSlots.
  using Slot = std::shared_ptr<void>;

  explicit LearnerSlots(OnFree on_free = [](ShardId) {})
      : state_(std::make_shared<State>(std::move(on_free))) {}
  ~LearnerSlots() {
    state_->on_free = [](ShardId) {};
  }
  LearnerSlots(const LearnerSlots&) = delete;
  LearnerSlots& operator=(const LearnerSlots&) = delete;

  // Takes a slot for a learner of `shard` on `node`. Returns null if all slots of the node are
  // taken. When a slot is free again, `on_free`, the callback of the constructor, is called for one
  // of the waiting shards. If that waiting shard has lost interest, no other one is told. So the
  // waiting shards should also call Take() again from time to time.
  Slot Take(ReplicaId node, ShardId shard, Need need, Size size = Size::kLarge) {
    Node& at = state_->nodes[node];
    if (at.taken >= kPerNode * static_cast<int>(Size::kLarge)) {
      at.waiting.emplace(need, shard);
      return nullptr;
    }
    at.taken += static_cast<int>(size);
    at.waiting.erase({Need::kToAnswer, shard});
    at.waiting.erase({Need::kToBeWhole, shard});
    return Slot(state_.get(), [state = state_, node, size](void*) { Free(*state, node, size); });
  }

 private:
  struct Node {
    int taken = 0;  // The sum of the sizes.
    // Shards that were refused a slot. Some may no longer have a learner on this node.
    std::set<std::pair<Need, ShardId>> waiting;
  };
  struct State {
    explicit State(OnFree told) : on_free(std::move(told)) {}
    std::map<ReplicaId, Node> nodes;  // Only nodes with taken slots.
    OnFree on_free;
  };

  static void Free(State& state, ReplicaId node, Size size) {
    auto at = state.nodes.find(node);
    at->second.taken -= static_cast<int>(size);
    if (!at->second.waiting.empty()) {
      state.on_free(at->second.waiting.extract(at->second.waiting.begin()).value().second);
    }
    if (at->second.taken == 0) state.nodes.erase(at);
  }

  const std::shared_ptr<State> state_;
};

}  // namespace troupe
