// Route: how a process reaches a node, either at the node's own address or through a relay.
//
// A relay is a node that passes a client's connection on to another member of its cluster. So a
// client needs only one address, such as a forwarded port. The protocol is in wire.capnp.
#pragma once

#include <string>
#include <utility>

#include "absl/time/time.h"
#include "kj/async-io.h"
#include "kj/async.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

struct Route {
  Route(std::string direct) : address(std::move(direct)) {}
  Route(std::string relay, Id128 of_cluster, std::string to_node)
      : address(std::move(relay)), cluster(of_cluster), node(std::move(to_node)) {}
  bool is_direct() const { return node.empty(); }

  std::string address;  // What is dialed.
  // On a route through a relay, `cluster` and `node` name the member that is to be reached.
  Id128 cluster;
  std::string node;
};

// Like Network::Dial(). On either route, the stream behaves as a new connection to the node.
kj::Promise<Dialed> DialRoute(Host& host, const Route& route, absl::Duration limit);

// The request of a client to a relay, and the relay's answer (wire.capnp). Used on one event loop
// only. The caller sets the time limit.
class RelayHandshake {
 public:
  // Borrows `stream`. After the handshake, the stream carries the relayed connection.
  explicit RelayHandshake(kj::AsyncIoStream& stream)
      : stream_(&stream, kj::NullDisposer::instance) {}

  // If this process has certificates, encrypts the handshake, and rejects unless the other side has
  // a trusted certificate.
  Task<void> Begin(Host& host, Side side);
  // Send and receive one text of at most 1 KiB, after its length.
  Task<void> Say(std::string text);
  Task<std::string> Hear();

 private:
  kj::Own<kj::AsyncIoStream> stream_;
};

}  // namespace troupe
