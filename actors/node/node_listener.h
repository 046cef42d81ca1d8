// NodeListener: accepts the connections to a node. Reads the first bytes of each connection, and
// then hands the connection to the membership, a worker, an extension or the relay of the node.
//
// Used on the control loop only.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/actors/node/connection_relay.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/worker/new_connections.h"
#include "troupe/actors/worker/text_protocol.h"
#include "troupe/membership/membership.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/host.h"

namespace troupe {

// How many new connections may be open whose protocol is not known yet.
inline constexpr size_t kNewConnectionsMax = 1024;

class NodeListener {
 public:
  // All arguments outlive this object.
  NodeListener(NodeSelf& node, Machine& machine, NodeWorkers& workers, const Registry& registry,
               const NodeExtensions& extensions)
      : node_(node),
        machine_(machine),
        host_(machine.control()),
        workers_(workers),
        text_(TextProtocolOf(registry)),
        authorizer_(AuthorizerOf(registry)),
        extensions_(extensions),
        strangers_max_(workers.files().Strangers(kNewConnectionsMax)),
        newcomers_(strangers_max_),
        relay_(host_, workers),
        buffers_(host_.timer(), workers.memory().buffers()) {}
  KJ_DISALLOW_COPY(NodeListener);

  // Binds the port. Returns the same errors as Network::Listen().
  absl::Status Bind(const std::string& address);
  const std::string& address() const { return address_; }  // The bound address.
  // Accepts connections until `tasks` is destroyed. This object and `membership` must outlive
  // `tasks`. After that, Accept() may be called again.
  void Accept(Membership& membership, kj::TaskSet& tasks);

  // Returns true while connections wait because this process has no file descriptors left or the
  // system has no memory.
  bool IsExhausted() const { return listener_->IsExhausted(); }
  // Returns true if this node has lately had no file descriptors left for clients (file_budget.h).
  bool IsShortOfFiles() const { return host_.clock().Now() < short_of_files_until_; }

 private:
  kj::Promise<void> AcceptLoop(Membership& membership, kj::TaskSet& tasks);
  Task<void> Greet(Accepted accepted, Membership& membership, kj::TaskSet& tasks);
  kj::Promise<void> HandOver(kj::Own<kj::AsyncIoStream> stream, const std::string& peer,
                             Greeting greeting, Membership& membership);
  kj::Promise<void> TurnAway(kj::Own<kj::AsyncIoStream> stream, Greeting greeting,
                             const Membership& membership, const std::string& blocked);

  NodeSelf& node_;
  Machine& machine_;
  Host& host_;
  NodeWorkers& workers_;
  const TextProtocol& text_;
  const Authorizer* const authorizer_;  // Or null.
  const NodeExtensions& extensions_;
  kj::Own<Listener> listener_;
  std::string address_;
  const size_t strangers_max_;
  absl::Time short_of_files_until_ = absl::InfinitePast();
  NewConnections newcomers_;  // Connections whose protocol is not known yet.
  // How many connections were given to a worker that has not taken them yet.
  std::shared_ptr<std::atomic<size_t>> handed_over_ = std::make_shared<std::atomic<size_t>>(0);
  ConnectionRelay relay_;
  PeerBuffers buffers_;  // For the control links of clients.
};

}  // namespace troupe
