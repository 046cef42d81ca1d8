// FindCongestion: the congested place, if any, that a one-way call would meet (docs/channels.md
// C5).
#pragma once

#include <optional>

#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/names/shard_of.h"

namespace troupe {

inline std::optional<Congestion::Place> FindCongestion(const ActorSelf& from, const ActorId& target,
                                                       uint16_t method_id) {
  Congestion& congestion = from.worker.congestion();
  if (congestion.empty()) return std::nullopt;
  return congestion.Find(from.shard.shard_id(), ShardOf(target, from.worker.map()), target,
                         method_id);
}

}  // namespace troupe
