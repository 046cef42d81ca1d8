// BagWorker: runs tasks for all bags of the cluster, on a node or as a volunteer.
//
// Keeps one BagLink for each bag on the list of jobs, and shares the threads among the links.
//
// Threads: only the event loop of the client.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "troupe/compute/bags/bag_link.h"
#include "troupe/compute/node/jobs.h"

namespace troupe {

class BagWorker final : private BagLink::Owner {
 public:
  // `session` tells this run of the worker from earlier ones: it is a node's boot number, or a
  // random number for a volunteer. `machine` and `client` must outlive the worker.
  BagWorker(Machine& machine, Client& client, WorkerId id, uint64_t session,
            TaskThreadsOptions options);

  void OnJobs(const std::vector<Job>& jobs);
  void SetNodes(size_t nodes) { self_.nodes = nodes; }
  // Reports the finished tasks to their bags, gives the other tasks back, and takes no more. Never
  // rejects, and resolves after a few seconds even if a bag does not answer.
  kj::Promise<void> Leave();

 private:
  struct Entry {
    std::unique_ptr<BagLink> link;
    uint64_t version = 0;
  };

  size_t ThreadsFor(const BagLink& link) const override;
  void OnThreadsFreed(const BagLink& by) override;
  bool CanRun(const std::string& function) const override;
  WorkerReport Introduce() const override { return self_; }
  void OnDone(const HeldTasks& tasks);

  Client& client_;
  WorkerReport self_;
  const std::shared_ptr<const TaskFunctions> functions_;
  TaskThreads threads_;
  std::map<std::string, Entry> bags_;
};

}  // namespace troupe
