// Gateway: serves clients that use standard Cap'n Proto RPC instead of troupe's own protocol.
#pragma once

#include <string>

#include "kj/async-io.h"
#include "kj/function.h"
#include "kj/timer.h"
#include "troupe/actors/call_origin.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/peer_buffers.h"

namespace troupe {

// Serves the interface Node of gateway.capnp until the peer disconnects. Data that is not Cap'n
// Proto ends the connection. `origin` sends the calls that the peer makes to actors, with
// `metadata`. `map` returns the newest cluster map, or null. The returned promise may call `map`
// until it resolves. Unfinished messages and unread answers count in `buffers`.
kj::Promise<void> ServeGateway(kj::Own<kj::AsyncIoStream> stream, kj::Timer& timer,
                               PeerBuffers& buffers, kj::Own<CallOrigin> origin,
                               CallMetadata metadata, kj::Function<SharedMap()> map);

// Answers every request of the peer with the error `reason`. Ends the connection after one second.
kj::Promise<void> RefuseGateway(kj::Own<kj::AsyncIoStream> stream, kj::Timer& timer,
                                PeerBuffers& buffers, std::string reason);

}  // namespace troupe
