// WalkShards(): goes through the stores of the shards that a worker serves, in steps with pauses.
//
// Used on the worker's event loop.
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "troupe/actors/node/shard_copies.h"

namespace troupe {

// Looks at a bounded number of entries from `from` on. Returns where to go on, or nothing if it is
// done with this shard.
using WalkStep = std::function<std::optional<ActorId>(LocalShard& shard, const ActorId& from)>;

inline kj::Promise<void> WalkShards(kj::Timer& timer, ShardCopies& copies, WalkStep step,
                                    ShardId id = 0, ActorId from = {}) {
  const auto& all = copies.all();
  for (; id < all.size() && (all[id] == nullptr || !all[id]->runs_actors()); ++id) from = {};
  if (id >= all.size()) return kj::READY_NOW;
  const std::optional<ActorId> next = step(*all[id], from);
  return timer.afterDelay(1 * kj::MILLISECONDS)
      .then([&timer, &copies, step = std::move(step), id, next]() mutable {
        return WalkShards(timer, copies, std::move(step), next ? id : id + 1,
                          next.value_or(ActorId()));
      });
}

}  // namespace troupe
