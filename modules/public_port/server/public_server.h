// PublicServer: serves the public connections of one worker.
//
// A request passes these checks in turn, the cheap ones first: its path and method, the page that
// has sent it (foreign_pages.h), and the limits of its address. Then it goes to a UserRequest,
// which checks the token and the rules, to the SocketServer, or to the PublicPages.
//
// For that worker's event loop only.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "troupe/http/server/http_connection.h"
#include "troupe/public_port/server/public_routes.h"
#include "troupe/public_port/socket/socket_server.h"
#include "troupe/public_port/worker/public_worker.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class PublicServer {
 public:
  PublicServer(const WorkerParts& parts, PublicShared& shared) : worker_(parts, shared) {}
  KJ_DISALLOW_COPY(PublicServer);

  // `peer` is "host:port". `seat` is kept as long as the connection.
  void Accept(kj::Own<DetachedStream> stream, std::string peer, kj::Own<Seat> seat);
  // Sends the clients to other nodes, and calls `done` when the open requests are answered.
  void Drain(kj::Function<void()> done);

 private:
  struct Connection;
  kj::Promise<void> Serve(kj::Own<kj::AsyncIoStream> stream, const std::string& peer, Seat& seat,
                          kj::Canceler& answering);
  Task<HttpReply> Answer(Connection& connection);
  absl::Duration Pace(Connection& connection, HttpReply& reply);
  kj::Promise<HttpReply> Route(Connection& connection);
  kj::Promise<HttpReply> AnswerUser(Connection& connection, PublicPath path);
  HttpReply Refuse(const Connection& connection, const Refusal& refusal);
  HttpReply Upgrade(Connection& connection);
  HttpReply RefusePage(Connection& connection, PublicPath path, const Refusal& refusal);
  kj::Promise<void> WhenAnswered();

  PublicWorker worker_;
  SocketServer sockets_{worker_};

  RateTable uncounted_;  // By address. See Pace().
  size_t unanswered_ = 0;
  kj::PromiseFulfillerPair<void> drain_ = kj::newPromiseAndFulfiller<void>();
  kj::ForkedPromise<void> draining_ = drain_.promise.fork();
  Tasks tasks_{worker_.host.log(), "a task of the public port has failed"};
};

// Where the node finds the server of a worker, among the LoopServices.
struct PublicSlot {
  explicit PublicSlot(Host&) {}
  std::optional<WorkerParts> parts;
  std::unique_ptr<PublicServer> server;
};

}  // namespace troupe
