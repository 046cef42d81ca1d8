// SocketTalk: takes the messages of one socket in their order, as fast as its user's limits allow.
//
// A socket has four layers. FrameReader turns bytes into frames, and Endpoint does the I/O and the
// pings. This class checks the user and pays for each message. It then hands calls to SocketCalls,
// and subscriptions and presences to StandingRequests.
//
// For one event loop only. Its arguments outlive it, and it outlives its promise.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string>

#include "troupe/public_port/socket/socket_server.h"
#include "troupe/public_port/socket/standing_requests.h"

namespace troupe {

class SocketTalk {
 public:
  SocketTalk(SocketServer& server, websocket::Endpoint& endpoint, std::string address, Seat& seat);
  ~SocketTalk() noexcept(false);
  KJ_DISALLOW_COPY(SocketTalk);

  kj::Promise<void> Run();  // Until the endpoint is closed. Rejects if the connection is lost.

 private:
  Task<void> OnFrame(websocket::Received frame);
  Task<void> Take(const std::string& json);
  Task<void> Do(SocketMessage& message);
  Task<void> Hello(const SocketMessage& message);
  Task<void> Renew(const SocketMessage& message);
  Task<SharedUser> FindUser(const std::string& token);
  void Welcome(SharedUser user, const std::string& token);
  kj::Promise<void> WatchExpiry();
  Task<void> Call(SocketMessage& message);
  Task<void> AddStanding(const SocketMessage& message);

  // A socket that is over a limit is not refused, but slowed down: its next message is not read, so
  // TCP holds the client back (README.md S6).
  Task<void> Pay(size_t requests);
  Task<void> WaitForFanOut();
  Task<void> WaitWhileRefused(std::function<std::optional<Refusal>()> attempt);
  void SayWait();
  kj::Promise<void> KeepSayingWait();

  SocketServer& server_;
  PublicWorker& worker_ = server_.worker_;
  kj::Timer& timer_ = worker_.host.timer();
  SocketSelf self_;
  const std::list<SocketSelf*>::iterator listed_;
  Seat& seat_;
  bool has_read_ = false;
  std::optional<OnlineUsers::Socket> online_;  // From the hello on.
  SocketCalls calls_{self_};
  StandingRequests standing_{self_, server_.visits_};
  absl::Time said_wait_ = absl::InfinitePast();
  kj::Promise<void> deadline_;  // Of the hello, and then of the token.
  // Ends the socket if its user is banned, disconnected or signed out.
  kj::Promise<void> thrown_out_ = nullptr;
};

}  // namespace troupe
