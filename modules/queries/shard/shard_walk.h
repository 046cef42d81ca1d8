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
    std::function<kj::Promise<std::optional<ActorId>>(ServingShard& shard, const ActorId& from)>;

inline kj::Promise<void> WalkShards(kj::Timer& timer, LocalShards& local_shards, WalkStep step,
                                    ShardId id = 0, ActorId from = {}) {
  const size_t count = local_shards.all().size();
  for (; id < count && local_shards.FindServing(id) == nullptr; ++id) from = {};
  if (id >= count) return kj::READY_NOW;
  return step(*local_shards.FindServing(id), from)
      .then([&timer, &local_shards, step, id](std::optional<ActorId> next) {
        return timer.afterDelay(1 * kj::MILLISECONDS).then([&timer, &local_shards, step, id, next] {
          return WalkShards(timer, local_shards, step, next ? id : id + 1,
                            next.value_or(ActorId()));
        });
      });
}

}  // namespace troupe
