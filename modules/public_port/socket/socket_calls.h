// SocketCalls: proxies the calls of one socket, so that each runs once and in order, through
// however many nodes its client retries it (README.md S1 to S6).
//
// For one event loop only. Its end drops the answers of open calls, which count for their user
// until they end.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "troupe/actors/calls/router.h"
#include "troupe/http/server/http_call.h"
#include "troupe/public_port/socket/socket_self.h"

namespace troupe {

class SocketCalls {
 public:
  static constexpr size_t kOpenMax = 64;  // A small part of a mailbox.

  explicit SocketCalls(SocketSelf& self) : self_(self) {}
  ~SocketCalls() { line_->closed = true; }
  KJ_DISALLOW_COPY(SocketCalls);

  bool has_room() const;  // For another open call, both on this socket and for its owner.
  // For kCall and kPublish. Resolves when the call is sent, refused or held, and the next may
  // begin.
  Task<void> Begin(SocketMessage& message);

 private:
  // Lasts until the socket and its last call have ended.
  struct Line {
    explicit Line(Router& router) : caller(router) {}
    Router::Caller caller;
    size_t open = 0;
    bool closed = false;
  };

  // A call that waits for its verdict, or behind such a call to the same actor.
  struct Held {
    SocketMessage message;
    HttpCall call;
    Wish wish;
    uint64_t sequence;
    absl::Time since;
    std::shared_ptr<void> counted;
  };
  // By the type and key of the actor. Calls to one actor keep their order, and others need not
  // wait.
  using HeldByActor = std::map<std::pair<uint64_t, std::string>, std::list<Held>>;

  void SendIfAllowed(SocketMessage& message, HttpCall& call, const Wish& wish);
  kj::Promise<void> AskUntilKnown(const Held& held, kj::Promise<void> verdict);
  kj::Promise<void> SendHeld(HeldByActor::iterator lane, kj::Promise<void> verdict);
  std::optional<HttpReply> WhyOutOfOrder(const SocketMessage& message);
  std::optional<HttpReply> Read(SocketMessage& message, HttpCall& call);
  void Send(const SocketMessage& message, uint64_t sequence, HttpCall& call,
            absl::Duration waited = {});
  void Number(const SocketMessage& message, uint64_t sequence, CallHeader& header) const;
  std::string ResultsOf(SocketRequest type, const TypeSchema::Method& method, Payload payload);
  std::shared_ptr<void> Count(size_t bytes);  // As an open call, while the result lives.

  SocketSelf& self_;
  PublicWorker& worker_ = self_.worker;
  uint64_t sequence_ = 0;  // Of the last call.
  const std::shared_ptr<Line> line_ = std::make_shared<Line>(worker_.parts.router);
  HeldByActor held_;
  Tasks verdicts_{worker_.host.log(), "the calls of a socket could not be judged"};
};

}  // namespace troupe
