// SocketCalls: relays the calls of one socket, so that each runs once and in order, through however
// many nodes its client repeats it (README.md S1 to S6).
//
// For one event loop only. Its end drops the answers of open calls, which may still run.
#pragma once

#include <map>
#include <string>

#include "troupe/actors/calls/router.h"
#include "troupe/http/server/http_call.h"
#include "troupe/public_port/socket/socket_self.h"

namespace troupe {

class SocketCalls {
 public:
  static constexpr size_t kOpenMax = 64;  // A small part of a mailbox.

  struct Load {
    size_t calls = 0, bytes = 0;
  };
  using Loads = std::map<std::string, Load>;  // The open calls of each user on one worker.

  SocketCalls(SocketSelf& self, Loads& loads) : self_(self), loads_(loads) {}
  KJ_DISALLOW_COPY(SocketCalls);

  bool has_room() const;
  // For kCall and kPublish. Resolves when the call is sent or refused, and the next may begin.
  Task<void> Begin(SocketMessage& message);

 private:
  std::optional<HttpReply> WhyOutOfOrder(const SocketMessage& message);
  std::optional<HttpReply> Read(SocketMessage& message, HttpCall& call);
  void Send(const SocketMessage& message, HttpCall& call);
  void Number(const SocketMessage& message, CallHeader& header) const;
  std::string ResultsOf(SocketRequest type, const TypeSchema::Method& method, Payload payload);
  void Track(kj::Promise<void> call, size_t bytes);

  SocketSelf& self_;
  PublicWorker& worker_ = self_.worker;
  Loads& loads_;
  size_t open_ = 0;
  uint64_t sequence_ = 0;  // Of the last call.
  Router::Caller caller_{worker_.parts.router};
  Tasks tasks_{worker_.host.log(), "a call of a socket could not be answered"};
};

}  // namespace troupe
