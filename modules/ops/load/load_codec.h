// Converts a LoadMessage to its wire format (load.capnp) and back. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "troupe/ops/load.capnp.h"
#include "troupe/ops/load/load_balance.h"

namespace troupe {

// LoadMessage::Kind has the same values as the kinds on the wire.
inline constexpr auto kLastLoadKind = wire::LoadFrame::Kind::ACCEPT_FOR_COUNT;
static_assert(static_cast<int>(kLastLoadKind) ==
              static_cast<int>(LoadMessage::Kind::kAcceptForCount));

inline void EncodeLoad(const LoadMessage& from, wire::LoadFrame::Builder out) {
  const auto on_wire = [](WorkerShare load) {
    return static_cast<uint16_t>(std::clamp<WorkerShare>(load, 0, UINT16_MAX));
  };
  out.setKind(static_cast<wire::LoadFrame::Kind>(from.kind));
  out.setLoad(on_wire(from.load));
  out.setShard(from.shard);
  out.setEpoch(from.epoch);
  out.setShardLoad(on_wire(from.shard_load));
}

// Returns nothing if this program does not know the kind of the message.
inline std::optional<LoadMessage> DecodeLoad(wire::LoadFrame::Reader in) {
  if (in.getKind() > kLastLoadKind) return std::nullopt;
  return LoadMessage{static_cast<LoadMessage::Kind>(in.getKind()), in.getLoad(), in.getShard(),
                     in.getEpoch(), std::min<WorkerShare>(in.getShardLoad(), kWholeWorker)};
}

}  // namespace troupe
