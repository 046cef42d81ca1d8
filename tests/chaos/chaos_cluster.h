// ChaosCluster: manages the node processes of a run. It starts and stops nodes, causes faults in
// them, and checks their health.
//
// Threads: use a ChaosCluster only on the event loop of its Host.
#pragma once

#include <sys/types.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster_processes.h"
#include "coverage.h"
#include "ground.h"
#include "troupe/actors/client.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe::chaos {

class ChaosCluster {
 public:
  // `host` and `ground` must outlive this object. `binary` is the node's program, which takes the
  // flags of troupe::Main.
  ChaosCluster(Host& host, Ground& ground, std::string binary);
  ~ChaosCluster();
  KJ_DISALLOW_COPY(ChaosCluster);

  size_t size() const { return processes_->nodes().size(); }
  const std::string& name(size_t node) const { return processes_->nodes()[node].name; }
  pid_t pid(size_t node) const { return processes_->nodes()[node].pid; }
  bool running(size_t node) const { return pid(node) != 0; }
  std::vector<std::string> addresses() const { return processes_->addresses(); }
  Ground& ground() { return ground_; }

  void Start(size_t node);
  void Kill(size_t node);
  void Signal(size_t node, int signal);
  // Calls an actor on the node that computes for `time`, or crashes if `time` is zero.
  void Misbehave(size_t node, absl::Duration time);
  // Makes the node unable to open files or connections, until RestoreFiles() is called.
  void ExhaustFiles(size_t node);
  void RestoreFiles(size_t node);
  // Lowers the node's memory budget so that it uses `percent` of it now. 0 removes the limit.
  void LimitMemory(size_t node, uint64_t percent);

  // Returns one text for each node that has ended by itself, and for each log that shows a program
  // error. Returns each text only once.
  std::vector<std::string> NewTroubles();
  // Reads the logs now. NewTroubles() will return what this function finds.
  void LookForTroubles();
  // If `allowed` is true, the node may end by itself because its disk is full, and NewTroubles()
  // does not report that. Call Start() to start the node again.
  void AllowEnd(size_t node, bool allowed) { may_end_[node] = allowed; }

  // Returns the first problem found in the cluster's health. Returns "" if all nodes run, are ready
  // and see each other alive, and every shard has all its copies.
  Task<std::string> Trouble();
  // Waits until the cluster is healthy, and returns "". If that takes longer than `limit`, returns
  // the last problem.
  Task<std::string> Healthy(absl::Duration limit);
  // Sends SIGTERM to all nodes. Returns a line for each node that did not end properly within
  // `limit`.
  Task<std::vector<std::string>> Stop(absl::Duration limit);

  // Returns the resident memory in bytes, or 0 if the node does not run.
  size_t MemoryOf(size_t node) const;

 private:
  bool Ready(size_t node) const;
  std::string ShardTrouble() const;
  std::string LogTrouble(size_t node);

  Host& host_;
  Ground& ground_;
  std::unique_ptr<ClusterProcesses> processes_;
  std::unique_ptr<Client> watcher_;
  std::vector<kj::Promise<void>> misbehaving_;
  // For each node, the byte position in the log file at which the log of the node's present process
  // begins.
  std::vector<size_t> log_begin_;
  std::vector<size_t> log_seen_;
  std::vector<bool> may_end_;
  std::vector<std::string> troubles_;  // Found, but not returned yet.
};

}  // namespace troupe::chaos
