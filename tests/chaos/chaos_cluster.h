// ChaosCluster: the testbed of a real run. It starts and stops node processes, causes faults in
// them, and checks their health.
//
// Threads: use a ChaosCluster only on the event loop of its machine. Errors: after SIGINT or
// SIGTERM, the functions that let time pass throw Interrupted.
#pragma once

#include <sys/types.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster_processes.h"
#include "ground.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/uv_machine.h"
#include "troupe/storm/testbed.h"

namespace troupe::chaos {

struct Interrupted {
  int signal;
};

class ChaosCluster final : public sim::Testbed {
 public:
  // `machine` and `ground` must outlive this object. `binary` is the node's program, which takes
  // the flags of troupe::Main.
  ChaosCluster(UvMachine& machine, Ground& ground, std::string binary, uint64_t seed,
               sim::Problem report);
  ~ChaosCluster() noexcept override {}
  KJ_DISALLOW_COPY(ChaosCluster);

  absl::Time Now() override { return absl::UnixEpoch() + (host_.clock().Now() - began_); }
  bool RunUntil(std::function<bool()> done, absl::Duration limit) override;
  void After(absl::Duration delay, std::function<void()> step) override;
  std::vector<std::string> names() override;
  SharedMap NewestMap() override;  // Of those that the clients have.
  Client& AddClient(const std::string& name) override;
  Client& client(const std::string& name) override { return *clients_.at(name); }
  void RemoveClient(const std::string& name) override { clients_.erase(name); }
  Host& AddMachine(const std::string&) override { return host_; }
  Client& AddClientOn(Host&, const std::string& name) override { return AddClient(name); }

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

  // Reports each node that has ended by itself, and each log that shows a new program error.
  void LookForTroubles();
  // If `allowed` is true, the node may end by itself because its disk is full, and
  // LookForTroubles() does not report that. Call Start() to start the node again.
  void AllowEnd(size_t node, bool allowed) { may_end_[node] = allowed; }

  // Returns the first problem found in the cluster's health. Returns "" if all nodes run, are ready
  // and see each other alive, and every shard has all its replicas.
  Task<std::string> Trouble();
  // Waits until the cluster is healthy, and returns "". If that takes longer than `limit`, returns
  // the last problem.
  std::string Healthy(absl::Duration limit);
  // Calls one actor in each shard, and reports the shards that do not answer within `limit`.
  void AskEveryShard(absl::Duration limit);
  // Sends SIGTERM to all nodes. Reports each node that does not end properly within `limit`.
  void Stop(absl::Duration limit);

  // Returns the resident memory in bytes, or 0 if the node does not run.
  size_t MemoryOf(size_t node) const;

 private:
  bool Ready(size_t node) const;
  std::string ShardTrouble() const;
  std::string LogTrouble(size_t node);

  Host& host_;
  kj::WaitScope& scope_;
  const absl::Time began_;
  int signal_ = 0;  // The signal that has interrupted the run.
  Ground& ground_;
  std::unique_ptr<ClusterProcesses> processes_;
  std::map<std::string, std::unique_ptr<Client>> clients_;
  Client* watcher_;
  std::vector<kj::Promise<void>> background_;
  // For each node, the byte position in the log file at which the log of the node's present process
  // begins.
  std::vector<size_t> log_begin_;
  std::vector<size_t> log_seen_;
  std::vector<bool> may_end_;
};

}  // namespace troupe::chaos
