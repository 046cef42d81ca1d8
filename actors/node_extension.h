// NodeExtension: what a module (module.h) adds to each node, beside the actors. NodeSelf: what a
// module may ask of that node.
//
// Threads: the node makes, calls and destroys an extension on its control loop. The extension
// outlives the node's actors, which reach it through ModuleContext::node().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kj/async-io.h"
#include "kj/async.h"

namespace troupe {

class Machine;
class Membership;
class NodeWorkers;
class Payload;
class Registry;
struct ClusterState;
struct Introduction;
struct NodeOptions;
struct StatusOfNode;

// What a node knows about the disk on which it keeps actors.
struct DiskFigures {
  bool refuses_growth = false;  // The disk is full, or nearly full.
  bool is_damaged = false;      // The node has damage that is not repaired yet.
  bool was_damaged = false;     // The node has found damaged files within the last hour.
};

class NodeSelf {
 public:
  virtual Machine& machine() = 0;
  virtual const Registry& registry() const = 0;  // The actor types that this node hosts.
  virtual const NodeOptions& options() const = 0;
  virtual NodeWorkers& workers() = 0;
  virtual Membership& membership() = 0;  // This object is replaced when the node joins again.
  virtual uint64_t boot() const = 0;     // 0 until the node has joined.
  // Returns why this node should get no requests now, or an empty text.
  virtual std::string WhyNotReady() const = 0;
  virtual kj::Promise<Payload> CollectStatus() = 0;  // Resolves to the node's wire::StatusFrame.
  virtual void Fail(std::string_view why) = 0;       // Ends the node.
  // Like Fail(). But if the files are only damaged, the node repairs them instead of ending.
  virtual void OnDiskFailure(std::string_view why) = 0;
  virtual DiskFigures disk_figures() const = 0;

 protected:
  ~NodeSelf() = default;
};

class NodeExtension {
 public:
  virtual ~NodeExtension() noexcept(false) = default;

  // Called for each newer cluster map while the node's workers run, before any actor sees the map.
  // `self` describes this node. If this throws, the node ends.
  virtual void OnMap(const std::shared_ptr<const ClusterState>&, const Introduction& /*self*/) {}
  // Called when the node drains. The node stays until the promise resolves, but not longer than its
  // drain limit.
  virtual kj::Promise<void> Drain() { return kj::READY_NOW; }
  // Called when the node has stopped its workers to join a cluster again. The extension must stop
  // all work for the old cluster. The next cluster map belongs to the new membership.
  virtual void Stop() {}
  virtual void AddStatus(StatusOfNode&) const {}  // See node/status_of_node.h.

  // Connections for bulk data (LinkKind::kBulk) go to the first extension whose takes_bulk()
  // returns true. The node has read their preamble. If the promise rejects, the node logs the error
  // and closes the connection.
  virtual bool takes_bulk() const { return false; }
  virtual kj::Promise<void> OnBulkStream(kj::Own<kj::AsyncIoStream>, std::string /*peer*/) {
    return kj::READY_NOW;
  }
};
using NodeExtensions = std::vector<std::unique_ptr<NodeExtension>>;

}  // namespace troupe
