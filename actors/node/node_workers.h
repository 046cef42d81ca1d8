// NodeWorkers: the workers of a node. Starts and stops them, and runs functions on their event
// loops.
//
// Used on the control loop, except for forwarding, which the workers do on their own event loops.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/node.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/actors/worker/file_budget.h"
#include "troupe/actors/worker/worker_control.h"
#include "troupe/actors/worker/worker_status.h"
#include "troupe/membership/map/plan.h"
#include "troupe/runtime/host.h"

namespace troupe {

class NodeDisk;
class Worker;

class NodeWorkers {
 public:
  // All arguments outlive this object.
  NodeWorkers(Machine& machine, const Registry& registry, const NodeOptions& options)
      : machine_(machine),
        registry_(registry),
        options_(options),
        files_(machine.figures().files_max, options.workers),
        memory_(std::make_shared<MemoryBudget>(machine, options.memory_bytes, options.workers)),
        workers_(options.workers),
        blocked_(options.workers),
        forwarded_bytes_(std::make_shared<ByteCounts>(options.workers)) {}
  KJ_DISALLOW_COPY(NodeWorkers);

  const FileBudget& files() const { return files_; }

  // Resolves when all workers run. May be called again after Stop(). `control` and `disk`,
  // which may be null, outlive the workers.
  kj::Promise<void> Start(WorkerControl& control, NodeDisk* disk, const Introduction& introduction);
  void Stop();
  bool running() const { return running_; }
  size_t size() const { return workers_.size(); }
  MemoryBudget& memory() const { return *memory_; }

  // Runs `work` on the event loop of a worker.
  void Post(size_t index, kj::Function<void(Worker&)> work);
  // Each of these functions calls the function of the same name on every worker.
  void OnMap(const SharedMap& map, const Introduction& introduction);
  void OnCrash(const Bug& bug);
  void MovePrimaries(const std::vector<WantedMove>& moves);
  kj::Promise<void> WriteCheckpoints();
  kj::Promise<uint64_t> SumOfImageBytes();
  // Passes the setting of the control loop's ClusterClock on to the workers.
  void OnClock();
  // See WorkerControl::Forward().
  void Forward(size_t from, size_t to, kj::Own<InboundCall> call);
  void ForwardParcels(size_t to, std::string parcels);
  void ForwardMessages(size_t to, ReplicaId from, std::string messages);

  // Returns the sum of the status of all workers. If `admission` is given, each worker first starts
  // or stops taking calls, as `admission` says. Otherwise, blocked workers are left out.
  kj::Promise<WorkerStatus> SumOfStatus(std::optional<WorkerAdmission> admission = std::nullopt);
  // What blocks each worker, according to the Watchdog. Empty for a worker that is not blocked.
  const std::vector<std::string>& blocked() const { return blocked_; }
  void SetBlocked(size_t index, std::string why) { blocked_[index] = std::move(why); }
  bool AnyBlocked() const;
  // Calls `look` for each replica of a shard on this node. Only for checks in simulations.
  void ForEachReplica(const std::function<void(const ShardReplica&)>& look) const;

 private:
  using ByteCounts = std::vector<std::atomic<size_t>>;
  enum class Blocked : uint8_t { kAwait, kSkip };
  template <typename Sum>
  kj::Promise<Sum> AddUp(std::function<Sum(Worker&)> ask, Blocked blocked = Blocked::kAwait);

  Machine& machine_;
  const Registry& registry_;
  const NodeOptions& options_;
  const FileBudget files_;
  const std::shared_ptr<MemoryBudget> memory_;
  // Each worker's event loop sets its own pointer. The pointers are valid while running_ is true.
  std::vector<Worker*> workers_;
  std::vector<std::string> blocked_;
  // The size of the forwarded messages in each worker's inbox. It is shared, because the inboxes
  // may outlive this object.
  const std::shared_ptr<ByteCounts> forwarded_bytes_;
  bool running_ = false;
};

}  // namespace troupe
