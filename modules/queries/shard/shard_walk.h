// WalkShards(): goes through the stores of the shards that a worker serves, in steps with pauses.
//
// Used on the worker's event loop.
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "troupe/actors/worker/local_shards.h"

namespace troupe {

// Looks at a bounded number of entries from `from` on. Resolves to where to go on, or to nothing if
// it is done with this shard.
using WalkStep =
    std::function<kj::Promise<std::optional<ActorId>>(LocalShard& shard, const ActorId& from)>;

inline kj::Promise<void> WalkShards(kj::Timer& timer, LocalShards& local_shards, WalkStep step,
                                    ShardId id = 0, ActorId from = {}) {
  const auto& all = local_shards.all();
  for (; id < all.size() && (all[id] == nullptr || !all[id]->runs_actors()); ++id) from = {};
  if (id >= all.size()) return kj::READY_NOW;
  return step(*all[id], from).then([&timer, &local_shards, step, id](std::optional<ActorId> next) {
    return timer.afterDelay(1 * kj::MILLISECONDS).then([&timer, &local_shards, step, id, next] {
      return WalkShards(timer, local_shards, step, next ? id : id + 1, next.value_or(ActorId()));
    });
  });
}

}  // namespace troupe
