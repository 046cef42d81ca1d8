// SocketLoad: runs a workload by HTTP/1.1 or by the protocol of Redis, in one thread, with one
// connection for each caller.
//
// An attempt fails if its connection breaks, its answer is an error, or it takes too long. The call
// is then retried at another server, and its record counts that. Errors: Run() throws if a call has
// not succeeded after a minute.
#pragma once

#include <optional>
#include <random>
#include <string>
#include <vector>

#include "kj/io.h"
#include "workload.h"

enum class Protocol { kHttp, kRedis };

struct SocketLoadOptions {
  Protocol protocol = Protocol::kHttp;
  std::vector<std::string> servers;  // Each is "IPv4:port". The connections are spread over them.
  // For HTTP, this is "METHOD PATH" or "METHOD PATH BODY". For Redis, it is commands with ";"
  // between them, which must all return integers. "{key}" stands for the call's key, and "{id}"
  // for a random id that stays the same in retries.
  std::string request;
  // If `poll` is set, a call goes on after its first answer: it repeats this request, without a
  // pause, until the answer contains `until`.
  std::string poll, until;
  std::string value_after;       // A call's value is the first number after this text.
  bool idempotency_key = false;  // Sends the id in the header Idempotency-Key.
  double attempt_seconds = 10;
};

class SocketLoad {
 public:
  SocketLoad(SocketLoadOptions options, Workload& workload);

  void Run();

 private:
  struct Connection {
    size_t server = 0;
    kj::AutoCloseFd socket;
    std::optional<Workload::Call> call;  // Empty when the workload is over.
    std::string id;
    bool polling = false;
    // With a socket, the attempt times out at this time. Without one, the next attempt begins then.
    double due = 0;
    std::string input;
  };

  void Begin(Connection& connection);
  bool Connect(Connection& connection);
  std::string Request(const Connection& connection) const;
  void Send(Connection& connection);
  void Receive(Connection& connection);
  void Retry(Connection& connection, const std::string& reason);

  const SocketLoadOptions options_;
  Workload& workload_;
  const kj::AutoCloseFd poller_;
  std::mt19937_64 random_{std::random_device{}()};
  int open_calls_ = 0;
  bool has_retried_ = false;
};
