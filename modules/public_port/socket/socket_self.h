// SocketSelf: who is at the other end of a socket, and how its parts answer.
//
// For one event loop only. Outlives these parts.
#pragma once

#include <string>
#include <string_view>

#include "troupe/public_port/socket/endpoint.h"
#include "troupe/public_port/socket/socket_message.h"
#include "troupe/public_port/worker/public_worker.h"

namespace troupe {

struct SocketSelf {
  void Answer(uint64_t id, std::string_view results);
  // Without an id, the problem ends the connection.
  void Refuse(uint64_t id, HttpReply problem);
  // Likewise, but does not deny that a `retried` call has run (README.md S5).
  void Refuse(const SocketMessage& request, HttpReply problem);
  // These count and log a refusal, and return the problem for Refuse().
  HttpReply Logged(const Refusal& refusal) { return worker.refusals.Refuse(refusal, client()); }
  HttpReply ByRules(const kj::Exception& e) { return worker.refusals.OfRules(e, client()); }
  RefusedClient client() const { return {name(), address}; }
  // Closes the connection if the token counts no longer. Returns true if it is closed.
  bool CloseIfExpired();
  void ChargeBytes(size_t bytes);  // To the rate of `owner`.
  std::string_view name() const { return user ? std::string_view(user->name) : ""; }

  PublicWorker& worker;
  websocket::Endpoint& endpoint;
  const std::string address;
  // The hello sets the rest.
  Owner owner = {"", address};  // Whose limits count.
  SharedUser user = nullptr;
  std::string session = {};
  uint64_t connection = 1;
  bool resumable = false;  // The client has named the session.
};

// Returns what to say of a retried call in place of a `problem` that its method has not caused.
HttpReply MayHaveRun(const HttpReply& problem);

}  // namespace troupe
