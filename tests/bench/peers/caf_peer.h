// CafPeer: the process that runs the jobs of savina.capnp in CAF (caf_main.cc).
//
// The process reads lines "KIND CLERKS CALLS WIDTH JOBS". It answers each with two lines: the
// seconds that the jobs took, and the calls that the clerks counted. Errors are thrown.
#pragma once

#include "server_process.h"
#include "settings.h"
#include "workloads.h"

class CafPeer {
 public:
  explicit CafPeer(const BenchSettings& settings);

  double Run(const Jobs& jobs);  // Returns the seconds, and checks the sum.

 private:
  ChildProcess process_;
};
