// Part of class SimConnection: reports how many bytes the peer has acknowledged, as a kernel does,
// and simulates middleboxes that silently drop the packets of a connection.
#include <algorithm>
#include <map>

#include "troupe/sim/sim_stream.h"

namespace troupe::internal {
namespace {

// Pause before the first retransmission. The pause doubles each time.
constexpr absl::Duration kFirstRepeat = absl::Milliseconds(200);

}  // namespace

// Returns true if a packet sent by `from_end` reaches the other end now.
bool SimConnection::Passes(int from_end) const {
  const auto& from = ends_[from_end];
  return !from.forgotten && fabric_.Open(*from.computer, *ends_[1 - from_end].computer);
}

// Returns false if the next segment of `from_end` is too large for the link.
bool SimConnection::Fits(int from_end) const {
  const auto& from = ends_[from_end];
  const SimLink& link = fabric_.LinkOf(*from.computer, *ends_[1 - from_end].computer);
  return from.wire.empty() || from.wire.front().packet <= link.packet_max;
}

void SimConnection::NoteAcknowledgement(int from_end) {
  auto& since = ends_[from_end].repeating_since;
  if (Passes(from_end) && Passes(1 - from_end) && Fits(from_end)) {
    since.reset();
  } else if (!since) {
    since = fabric_.schedule().now();
  }
}

Delivery SimConnection::DeliveryOf(int end) const {
  const auto& since = ends_[end].repeating_since;
  Delivery delivery{ends_[end].acknowledged, 0};
  if (!since) return delivery;
  auto left = absl::Nanoseconds(fabric_.schedule().now() - *since);
  for (auto pause = kFirstRepeat; left >= pause; pause *= 2, ++delivery.retransmits) left -= pause;
  return delivery;
}

void SimConnection::Forget(int end) { ends_[end].forgotten = true; }

void SimFabric::ForgetConnections(SimComputer& from, SimComputer& to, SimWays ways, double share) {
  for (auto& [number, connection] : connections_) {
    for (int end : {0, 1}) {
      if (&connection->computer(end) != &from || &connection->computer(1 - end) != &to) continue;
      if (!random_.Chance(share)) continue;
      connection->Forget(end);
      if (ways == SimWays::kBoth) connection->Forget(1 - end);
    }
  }
}

}  // namespace troupe::internal
