#include "troupe/compute/bags/bag_service.h"

#include "troupe/compute/bags/bag_worker.h"

namespace troupe {
namespace {

class BagService final : public NodeService {
 public:
  BagService(ComputeLoop& loop, TaskThreadsOptions options)
      : loop_(loop),
        worker_(loop.machine, loop.client, {loop.node}, loop.boot, std::move(options)) {
    OnMap();
  }
  ~BagService() noexcept override {}

  // If the cluster has marked this node down, the bags have taken their tasks back from it.
  // So the node stops these tasks, and asks for new ones only when it is a member again.
  void OnMap() override {
    worker_.SetNodes(ComputeNodes(*loop_.map).size());
    member_ = loop_.map->IsAlive(loop_.boot);
    if (!member_) worker_.OnJobs({});
  }
  void OnJobs(const std::vector<Job>& jobs) override {
    if (member_) worker_.OnJobs(jobs);
  }
  kj::Promise<void> Drain() override { return worker_.Leave(); }

 private:
  ComputeLoop& loop_;
  BagWorker worker_;
  bool member_ = false;
};

}  // namespace

std::unique_ptr<NodeService> StartBagService(ComputeLoop& loop, const TaskFunctions& functions,
                                             const TaskWorkerOptions& options) {
  const auto blobs = [access = loop.access](BlockingThread& thread, std::unique_ptr<Client>&) {
    return access.BlobsFor(thread.inbox());
  };
  return std::make_unique<BagService>(
      loop,
      TaskThreadsOptions{loop.node, std::make_shared<TaskFunctions>(functions), options, blobs});
}

}  // namespace troupe
