// Pools: the module with which a node runs the calls of ActorContext::Pool() and Client::Pool().
// Only nodes that host the pooled types need it. See docs/guide/calls.md.
#pragma once

#include "troupe/actors/module.h"

namespace troupe {

class Pools final : public Module {
 public:
  std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts& worker) const override;
};

}  // namespace troupe
