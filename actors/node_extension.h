// NodeExtension: code of a higher layer that runs in every node, beside the actors.
//
// The layer compute/ is such an extension: it stores blobs and runs ranks and tasks. A program adds
// an extension with Registry::Extend(), and each node then makes an object of its own.
//
// Threads: the node makes, calls and destroys the object on its control loop. The object outlives
// the node's actors, which reach it through ActorContext::node().
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "kj/async-io.h"
#include "kj/async.h"

namespace troupe {

struct ClusterState;
struct Introduction;

// Returns the reason why a client with this certificate may not use `method` of `type`, such as
// "Blobs.put" of "Blobs", or an empty string if it may. Thread-safe.
using WhyNotAllowed = std::function<std::string(
    const std::string& certificate, const std::string& type, const std::string& method)>;

struct NodeLimits {
  WhyNotAllowed why_not_allowed;  // Null if clients may do everything.
  uint64_t memory_bytes = 0;      // The budget of the whole process. 0: there is none.
};

class NodeExtension {
 public:
  virtual ~NodeExtension() noexcept(false) = default;

  // Called before all other functions.
  virtual void Restrict(NodeLimits limits) = 0;
  // Called for each newer cluster map while the node's workers run, before any actor sees the map.
  // `self` describes this node.
  virtual void OnMap(const std::shared_ptr<const ClusterState>& map, const Introduction& self) = 0;
  // Takes over an incoming connection for bulk data (LinkKind::kBulk). The node has already read
  // the connection's preamble. If the promise rejects, the node logs the error and closes the
  // connection.
  virtual kj::Promise<void> OnBulkStream(kj::Own<kj::AsyncIoStream> stream, std::string peer) = 0;
  // Called when the node drains. The node stays until the promise resolves, but not longer than its
  // drain limit.
  virtual kj::Promise<void> Drain() = 0;
  // Called when the node has stopped its workers to join a cluster anew. The extension must stop
  // all work for the old cluster. The next map belongs to the new membership.
  virtual void Stop() = 0;
};

}  // namespace troupe
