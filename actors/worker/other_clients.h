// OtherClients: serves the clients of a worker that do not use troupe's own protocol. They use
// standard Cap'n Proto RPC (gateway.h), or the protocol of a module (text_protocol.h).
//
// For one event loop only.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "kj/async.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/worker/address_counts.h"
#include "troupe/actors/worker/new_connections.h"
#include "troupe/actors/worker/text_protocol.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/runtime/network.h"
#include "troupe/runtime/task.h"

namespace troupe {

class OtherClients {
 public:
  using NewOrigin = std::function<kj::Own<CallOrigin>()>;
  // `origin` returns the object that sends the calls of all clients of the text protocol to their
  // actors, and `origin_of_one` makes one for a connection of Cap'n Proto RPC. The references
  // outlive this object.
  OtherClients(WorkerSelf& self, NewConnections& newcomers, NewOrigin origin,
               NewOrigin origin_of_one)
      : self_(self),
        newcomers_(newcomers),
        origin_(std::move(origin)),
        origin_of_one_(std::move(origin_of_one)) {}
  KJ_DISALLOW_COPY(OtherClients);

  // Takes a new connection, from which `first_bytes` have been read.
  void Accept(kj::Own<DetachedStream> stream, std::string peer_address, std::string first_bytes);
  // Called when there is a new cluster map.
  void OnMap() { Server().OnMap(); }

 private:
  Task<void> Identify(kj::Own<kj::AsyncIoStream> stream, char first, std::string peer_address);
  kj::Promise<bool> IsReady();
  void Serve(Encrypted connection, uint64_t file, char first, const std::string& peer_address);
  std::string WhyFull(uint64_t file, const std::string& address) const;
  void Refuse(Encrypted connection, bool is_http, const std::string& why);
  TextProtocol::Server& Server();

  WorkerSelf& self_;
  NewConnections& newcomers_;
  const NewOrigin origin_, origin_of_one_;
  const TextProtocol& text_ = TextProtocolOf(self_.registry);
  size_t refusing_ = 0;  // Connections that are being told why they are refused.
  AddressCounts open_;
  std::unique_ptr<TextProtocol::Server> server_;  // Null before its first use.
};

}  // namespace troupe
