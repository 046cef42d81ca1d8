// The service by which a node runs the tasks of bags.
#pragma once

#include <memory>

#include "troupe/compute/node/compute_loop.h"
#include "troupe/compute/task_process.h"

namespace troupe {

// `loop` must outlive the service.
std::unique_ptr<NodeService> StartBagService(ComputeLoop& loop, const TaskFunctions& functions,
                                             const TaskWorkerOptions& options);

}  // namespace troupe
