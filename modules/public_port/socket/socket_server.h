// SocketServer: serves the WebSockets of one worker. README.md has the protocol and its rules.
//
// For that worker's event loop only. Outlives its promises.
#pragma once

#include <list>
#include <string>

#include "troupe/presence/protocol/visitor.h"
#include "troupe/public_port/socket/socket_calls.h"

namespace troupe {

class SocketServer {
 public:
  explicit SocketServer(PublicWorker& worker) : worker_(worker) {}
  KJ_DISALLOW_COPY(SocketServer);

  // Settles when the connection has ended. `address` is that of the client, also behind a proxy.
  // `seat` outlives the promise.
  kj::Promise<void> Serve(websocket::Endpoint::Opening opening, std::string address, Seat& seat);
  // Opens a socket only to say why it is refused. A browser does not tell its page why an upgrade
  // has failed, but it delivers a message.
  kj::Promise<void> TurnAway(websocket::Endpoint::Opening opening, Seat& seat,
                             const HttpReply& problem);
  // Tells all clients to connect to another node, a few in each round of the event loop.
  Task<void> SendAllAway();
  kj::Promise<HttpReply> Describe();  // DescribePublic(), made at most once a second.

 private:
  friend class SocketTalk;

  Task<void> WatchNode();

  PublicWorker& worker_;
  Visits visits_{worker_.parts};
  std::list<SocketSelf*> sockets_;
  absl::Time described_ = absl::InfinitePast();
  kj::ForkedPromise<HttpReply> description_ = nullptr;
  Task<void> watching_ = WatchNode();
};

}  // namespace troupe
