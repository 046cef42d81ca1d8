// CountedCluster: three nodes and a client (counted_client.cc), all under callgrind, which counts
// the instructions of all their threads.
//
// The processes run in virtual time, which advances only when they read a clock, and while all of
// them sleep. So neither valgrind nor a busy machine makes more timers fire, or makes a node seem
// dead. They also share one processor, so that their messages meet in similar batches in each run.
//
// Errors are thrown.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "callgrind_control.h"
#include "cluster_processes.h"
#include "server_process.h"
#include "settings.h"

struct CountedNodes {
  const char* program = "troupe-bench-node";
  int workers = 1;
  bool durable = false;  // Whether the nodes have data directories.
};

class CountedCluster {
 public:
  // Starts the processes. Their logs and profiles go into `directory`, which is created.
  CountedCluster(const BenchSettings& settings, std::string directory, const CountedNodes& nodes);
  ~CountedCluster();

  // Gives the client a command, and waits until it has carried it out.
  void Run(const std::string& command);

  // The processes run several times faster while they do not count. At first, they do not.
  void StartCounting();
  void StopCounting();
  // Returns the paths of new profiles, which cover the time since StartCounting() or the previous
  // call. Those of the nodes come first, and the client's is the last.
  std::vector<std::string> TakeProfiles();

 private:
  std::string WriteScript(const BenchSettings& settings, const std::string& program) const;
  void AskAll(CallgrindControl::Request request);
  bool AllSleep() const;
  void CheckNodes();

  const std::string directory_;
  const Pinned pinned_;
  CallgrindControl* control_ = nullptr;
  std::optional<ClusterProcesses> nodes_;
  std::optional<ChildProcess> client_;
  int profiles_taken_ = 0;
};
