// TextProtocol: a protocol that a module speaks on the node's port, which is HTTP. It gets the
// connections whose first byte is a capital letter.
//
// A TextProtocol is used by all event loops at once, a Server by that of its worker.
#pragma once

#include <memory>
#include <string>

#include "kj/async-io.h"
#include "kj/timer.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/worker/client_identity.h"
#include "troupe/actors/worker/worker_self.h"

namespace troupe {

class NodeSelf;

class TextProtocol {
 public:
  class Server {
   public:
    virtual ~Server() noexcept(false) = default;
    virtual void OnMap() {}
    // Answers the requests on a connection until it ends. `address` is the part of the client's
    // address by which its connections are counted.
    virtual kj::Promise<void> Serve(kj::Own<kj::AsyncIoStream> stream, ClientIdentity identity,
                                    std::string address) = 0;
  };
  // `origin` sends the calls of the clients. `worker` outlives the server.
  virtual std::unique_ptr<Server> StartServer(WorkerSelf& worker,
                                              kj::Own<CallOrigin> origin) const = 0;

  // These two tell a client why it is not served, and close the connection. Refuse() is for a
  // worker that has too many connections, and TurnAway() for a node on which no worker is
  // available. TurnAway() is called on the control loop, and may still answer what monitoring
  // systems ask about `node`, which outlives the promise.
  virtual kj::Promise<void> Refuse(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                                   std::string why) const = 0;
  virtual kj::Promise<void> TurnAway(NodeSelf& node, kj::Own<kj::AsyncIoStream> stream,
                                     std::string why) const = 0;

 protected:
  ~TextProtocol() = default;
};

// Returns the protocol of the first module that has one. Without such a module, returns a protocol
// that tells each client that the module is missing.
const TextProtocol& TextProtocolOf(const Registry& registry);

}  // namespace troupe
