// PeerPrograms: runs the programs that do troupe's work with CAF, Erlang, gRPC and Redis.
//
// Each program takes the arguments `WORKLOAD SECONDS [PORT]`. It warms up, works for SECONDS, and
// prints the microseconds per operation. The functions that measure return this number. With the
// argument `serve`, a program is a server and prints its port. Servers and clients have the same
// processors as those of troupe. Errors: std::runtime_error.
#pragma once

#include <list>
#include <string>
#include <vector>

#include "server_process.h"
#include "settings.h"

// A primary and two replicas.
struct RedisServers {
  int port = 0;  // The port of the primary.
  std::list<ChildProcess> processes;
};

class PeerPrograms {
 public:
  explicit PeerPrograms(const BenchSettings& settings);  // Throws if a program is missing.

  // These functions measure calls within one process.
  double CafRequest(double seconds) const;
  double CafWithTwoWorkers(double seconds) const;
  double ErlangSend(double seconds) const;

  // These functions start servers, and measure calls to them. `peer` is "caf" or "grpc". For
  // Call(), it may also be "redis".
  ServerProcess Serve(const std::string& peer) const;
  ServerProcess ServeErlang() const;
  RedisServers ServeRedis() const;
  double Call(const std::string& peer, int port, double seconds) const;
  double CallErlang(int port, double seconds) const;

 private:
  std::string Program(const std::string& peer) const;
  std::vector<std::string> Erlang(const std::vector<std::string>& arguments) const;
  std::vector<std::string> ErlangNode(const std::string& name, int port,
                                      const std::vector<std::string>& arguments) const;

  const BenchSettings& settings_;
};
