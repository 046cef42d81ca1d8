// ClerkCluster: nodes with the actors of savina.capnp, which are troupe's side in the benchmark
// `peers`. The nodes have default settings, and the default hash places the actors.
//
// The client exists only during a measurement, so one thread can measure two clusters in turn.
// Errors are thrown.
#pragma once

#include <string>
#include <vector>

#include "bench_cluster.h"
#include "closed_loop.h"
#include "sizes.h"
#include "troupe/runtime/task.h"
#include "workloads.h"

struct ClerkClusterOptions {
  int nodes = kNodes;
  uint64_t clerks = kClerks;
  std::vector<std::string> flags = {};
  bool durable = false;  // Implies data directories.
  bool encrypted = false;
};

class ClerkCluster {
 public:
  // Starts the nodes, and activates all clerks.
  ClerkCluster(const BenchSettings& settings, ClerkClusterOptions options);

  double Run(const Jobs& jobs);  // Returns the seconds.

  // In these functions, the client calls the clerks in turn.
  LoopResult Changes(size_t callers, double seconds);
  LoopResult Echoes(size_t bytes, size_t callers, double seconds);
  // An open loop: the latency of a call counts from the time at which it was due.
  LoopResult ChangesAtRate(double rate, double seconds);

  void Check();  // Throws unless the clerks have counted each call once.

 private:
  auto Connected();
  std::string ChooseBoss();
  std::string NextKey();
  troupe::Task<uint64_t> AddToNext(uint64_t by);
  uint64_t SumOfNext(uint64_t clerks);

  const ClerkClusterOptions options_;
  BenchCluster cluster_;
  const std::string boss_;
  uint64_t next_ = 0;
  uint64_t counted_ = 0;
};
