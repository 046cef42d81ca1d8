// SavinaPeer: the processes that run the jobs of savina.capnp in CAF or Erlang.
//
// The main process reads lines "KIND CLERKS CALLS WIDTH JOBS". It answers each with two lines: the
// seconds that the jobs took, and the calls that the clerks counted. Errors are thrown.
#pragma once

#include <list>

#include "server_process.h"
#include "settings.h"
#include "workloads.h"

class SavinaPeer {
 public:
  static SavinaPeer Caf(const BenchSettings& settings);
  static SavinaPeer Erlang(const BenchSettings& settings, uint64_t clerks);

  double Run(const Jobs& jobs);  // Returns the seconds, and checks the sum.

 private:
  std::list<ChildProcess> processes_;  // The main process is the first, and ends first.
};
