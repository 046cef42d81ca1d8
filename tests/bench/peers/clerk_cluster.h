// ClerkCluster: one node with the actors of savina.capnp, which is troupe's side in the benchmark
// `peers`. The node has default settings, and the default hash places the actors.
//
// The client exists only during a measurement, so one thread can measure two clusters in turn.
// Errors are thrown.
#pragma once

#include <string>
#include <vector>

#include "bench_cluster.h"
#include "workloads.h"

struct ClerkClusterOptions {
  uint64_t clerks = kClerks;
  std::vector<std::string> flags = {};
};

class ClerkCluster {
 public:
  // Starts the node, and activates all clerks.
  ClerkCluster(const BenchSettings& settings, ClerkClusterOptions options);

  double Run(const Jobs& jobs);  // Returns the seconds.
  void Check();                  // Throws unless the clerks have counted each call once.

 private:
  auto Connected();
  std::string ChooseBoss();
  std::string NextKey();
  uint64_t SumOfNext(uint64_t clerks);

  const ClerkClusterOptions options_;
  BenchCluster cluster_;
  const std::string boss_;
  uint64_t next_ = 0;
  uint64_t counted_ = 0;
};
