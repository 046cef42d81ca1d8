// ComputeNode: the extension of a node (node_extension.h) that runs the node's compute thread.
//
// Passes maps and bulk connections from the control loop to the services on the compute thread
// (compute_loop.h). If the node joins a cluster again, it gets a new thread with new services.
#pragma once

#include <memory>

#include "troupe/actors/module.h"
#include "troupe/compute/blobs/blob_access.h"
#include "troupe/compute/node/node_limits.h"
#include "troupe/compute/program.h"
#include "troupe/runtime/blocking_thread.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ComputeNode final : public BlobsOfNode {
 public:
  ComputeNode(Machine& machine, std::shared_ptr<const Functions> functions, NodeLimits limits);
  ~ComputeNode() noexcept(false) override;

  void OnMap(const std::shared_ptr<const ClusterState>& map, const Introduction& self) override;
  bool takes_bulk() const override { return true; }
  kj::Promise<void> OnBulkStream(kj::Own<kj::AsyncIoStream> stream, std::string peer) override;
  kj::Promise<void> Drain() override;
  void Stop() override;
  Blobs BlobsFor(Host& worker) override;

 private:
  class Services;

  Machine& machine_;
  const std::shared_ptr<const Functions> functions_;
  const NodeLimits limits_;
  Id128 cluster_;
  // Both are null until the node has a map. They change only while the workers run no actors.
  std::shared_ptr<Services> services_;
  kj::Own<ThreadHandle> thread_;
};

// Gives each node that hosts the actors of a Program its ComputeNode.
class Compute final : public Module {
 public:
  // Tests pass `files`, so that they can damage them.
  explicit Compute(std::shared_ptr<const Functions> functions,
                   std::shared_ptr<BlobFiles> files = nullptr)
      : functions_(std::move(functions)), files_(std::move(files)) {}

  void AddSettings(std::vector<SettingInfo>& table, SettingSources&) const override;
  absl::Status Configure(const Settings& settings, ProgramSetup&) override;
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;

 private:
  const std::shared_ptr<const Functions> functions_;
  const std::shared_ptr<BlobFiles> files_;
};

}  // namespace troupe
