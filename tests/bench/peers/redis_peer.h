// RedisPeer: a primary of Redis with two replicas, and a client that adds 1 to kClerks keys in
// turn. Each write of the client has some INCRs and one WAIT. Errors are thrown.
#pragma once

#include <list>
#include <string>
#include <vector>

#include "closed_loop.h"
#include "kj/io.h"
#include "server_process.h"
#include "settings.h"

struct RedisLoad {
  size_t connections;
  size_t depth;  // The most INCRs that share a WAIT.
  int replicas;  // How many replicas WAIT waits for.
  // If not 0, the loop is open: this many changes are due each second, whatever the answers do.
  double rate = 0;
};

class RedisPeer {
 public:
  // `flags` are for all three servers.
  explicit RedisPeer(const BenchSettings& settings, const std::vector<std::string>& flags = {});

  LoopResult Run(const RedisLoad& load, double seconds);
  void Check();  // Throws unless the sum of all keys is the number of changes.

 private:
  struct Connection {
    kj::AutoCloseFd socket;
    std::vector<double> due = {};  // When each unanswered change was due, in seconds.
    std::string answers = {};

    void Send(const std::string& commands);
    // Reads once. Returns true if `answers` now has an answer for each of `due`, and one more.
    bool Receive();
    uint64_t TakeLastAnswer();
  };

  Connection Connect() const;
  void SendChanges(Connection& connection, int replicas);

  std::list<ChildProcess> servers_;
  std::string port_;  // Of the primary.
  uint64_t changes_ = 0;
};
