// OtherClients: serves the clients of a worker that do not use troupe's own protocol. They use HTTP
// with JSON (http/http_gateway.h) or standard Cap'n Proto RPC (gateway.h).
//
// For one event loop only.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "kj/async.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/http/http_gateway.h"
#include "troupe/actors/http/node_pages.h"
#include "troupe/actors/node/address_counts.h"
#include "troupe/actors/node/new_connections.h"
#include "troupe/actors/node/refusal_log.h"
#include "troupe/actors/node/worker_self.h"
#include "troupe/runtime/network.h"

namespace troupe {

class OtherClients final : private NodePages {
 public:
  // All arguments outlive this object.
  OtherClients(WorkerSelf& self, NewConnections& newcomers, RefusalLog& refusals)
      : self_(self), newcomers_(newcomers), refusals_(refusals) {}
  KJ_DISALLOW_COPY(OtherClients);

  // Takes a new connection, from which `first_bytes` have been read. Calls that arrive on the
  // connection are passed to `origin`, which forwards them to their actors.
  void Accept(kj::Own<DetachedStream> stream, std::string peer_address, std::string first_bytes,
              kj::Own<CallOrigin> origin);
  // Called when there is a new cluster map.
  void OnMap() { log_.OnMap(self_.map, self_.Now()); }

 private:
  void Serve(Encrypted connection, uint64_t file, char first, const std::string& peer_address,
             kj::Own<CallOrigin> origin);
  std::string WhyFull(uint64_t file, const std::string& address) const;
  void Refuse(Encrypted connection, bool is_http, const std::string& why);
  // Implements NodePages.
  kj::Promise<std::string> Metrics() override;
  kj::Promise<FoundActors> FindActors(ActorQuery query) override;
  kj::Promise<std::string> WhyNotReady() override;
  std::string WhyNoState(const CallMetadata& caller, const HostedType& type) override;
  const std::string& node() override { return self_.introduction.node; }
  SharedMap map() override { return self_.map; }
  ClusterLog& log() override { return log_; }
  HttpGateway& Http(kj::Own<CallOrigin> origin);

  WorkerSelf& self_;
  NewConnections& newcomers_;
  RefusalLog& refusals_;
  size_t refusing_ = 0;  // Connections that are being told why they are refused.
  size_t open_ = 0;
  AddressCounts open_of_;
  ClusterLog log_;
  std::unique_ptr<JsonCalls> calls_;  // Null before the first HTTP connection.
  std::unique_ptr<HttpGateway> http_;
};

}  // namespace troupe
