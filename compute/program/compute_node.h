// ComputeNode: the extension of a node (node_extension.h) that runs the node's compute thread.
//
// Passes maps and bulk connections from the control loop to the services on the compute thread
// (compute_loop.h). If the node joins a cluster anew, it gets a new thread with new services.
#pragma once

#include <memory>

#include "troupe/actors/node_extension.h"
#include "troupe/compute/blobs.h"
#include "troupe/compute/program.h"
#include "troupe/runtime/blocking_thread.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ComputeNode final : public NodeExtension {
 public:
  ComputeNode(Machine& machine, std::shared_ptr<const Functions> functions);
  ~ComputeNode() noexcept(false) override;

  void Restrict(NodeLimits limits) override { limits_ = std::move(limits); }
  void OnMap(const std::shared_ptr<const ClusterState>& map, const Introduction& self) override;
  kj::Promise<void> OnBulkStream(kj::Own<kj::AsyncIoStream> stream, std::string peer) override;
  kj::Promise<void> Drain() override;
  void Stop() override;

  // Returns Blobs for the actors of the worker with this Host. Called on that worker's thread.
  Blobs BlobsFor(Host& worker);

 private:
  class Services;

  Machine& machine_;
  const std::shared_ptr<const Functions> functions_;
  NodeLimits limits_;
  Id128 cluster_;
  // Both are null until the node has a map. They change only while the workers run no actors.
  std::shared_ptr<Services> services_;
  kj::Own<ThreadHandle> thread_;
};

}  // namespace troupe
