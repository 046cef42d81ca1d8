// FillPacket: makes a message larger than one packet of a usual network.
//
// A tunnel with a wrong MTU passes small packets and drops large ones. A link through it seems to
// work until it has to carry data. So the messages by which nodes prove that a link works are large
// (docs/protocol.md P1.8).
#pragma once

#include "capnp/message.h"
#include "capnp/orphan.h"

namespace troupe {

inline constexpr unsigned kFullPacketBytes = 1504;  // More than Ethernet carries.

// Call this after the root was made. The added bytes are zero, and no field points to them.
inline void FillPacket(capnp::MessageBuilder& message) {
  (void)message.getOrphanage().newOrphan<capnp::Data>(kFullPacketBytes);
}

}  // namespace troupe
