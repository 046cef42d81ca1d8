// SocketLoad: runs a workload by sending prepared bytes, in one thread, with one connection for
// each caller.
//
// An attempt fails if its connection breaks, its answer is an error, or it takes too long. The call
// may then be retried at another server, and its record counts that. Errors: throws if an attempt
// that is not retried fails, or if a call has not succeeded after a minute.
#pragma once

#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "kj/io.h"
#include "messages.h"
#include "workload.h"

struct SocketLoadOptions {
  Protocol protocol = Protocol::kHttp;
  std::vector<std::string> servers;  // Each is "IPv4:port". The connections are spread over them.
  // A new connection sends these first, and waits for one answer to each.
  std::vector<std::string> greetings;
  // The bytes of a call. They may have marks (compare/wire.py) for the call's key, for numbers that
  // are picked at random, and for an id that stays the same in retries.
  std::string request;
  int answers = 1;  // How many answers end a call. The first one has the call's value.
  // If `poll` is set, a call goes on after its first answer: it repeats this request, without a
  // pause, until the answer contains `until`.
  std::string poll, until;
  std::string value_after;  // A call's value is the first number after this text.
  // Readers only send their greetings. What they get later counts as answers for the first caller.
  int readers = 0;
  std::vector<std::string> reader_greetings;
  bool retry = false;
  double attempt_seconds = 10;
};

class SocketLoad {
 public:
  // Opens the connections.
  SocketLoad(SocketLoadOptions options, Workload& workload);

  void Run();

 private:
  // A request is filled in place, because a copy of a large one would cost too much.
  struct Form {
    explicit Form(std::string text);

    std::string bytes;
    std::vector<size_t> keys, picks, ids;  // Where the marks are.
  };
  struct Connection {
    size_t server = 0;
    kj::AutoCloseFd socket;
    bool reads = false;
    bool greeted = false;
    std::optional<Workload::Call> call;  // Empty when the workload is over.
    std::string id;
    bool polling = false;
    int answers = 0;  // Of this attempt.
    // With a socket, the attempt times out at this time. Without one, the next attempt begins then.
    double due = 0;
    std::string input;
  };

  void Begin(Connection& connection);
  bool Connect(Connection& connection);
  void Greet(Connection& connection);
  void Send(Connection& connection);
  void Receive(Connection& connection);
  void OnAnswer(Connection& receiver, std::string_view text);
  void RetryWhatIsDue(double now);
  void Retry(Connection& connection, std::string_view reason);

  const SocketLoadOptions options_;
  Workload& workload_;
  const kj::AutoCloseFd poller_;
  Form request_, poll_;
  std::vector<Connection> connections_;  // First the callers, and then the readers.
  std::vector<char> buffer_;
  std::mt19937_64 random_{std::random_device{}()};
  int open_calls_ = 0;
  bool has_retried_ = false;
};
