// ComputeLoop: what the services of one node share. NodeService: a service for blobs, teams or
// bags.
//
// Each node has one compute thread. All services run on its event loop, so they never delay the
// node's heartbeats or its actors. They must not block: ranks and tasks have threads of their own.
//
// Threads: only NodeAccess may be used outside the compute thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/compute/blobs.h"
#include "troupe/compute/bulk/bulk_connection.h"
#include "troupe/compute/node/blob_backend.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/compute/node/loop_ref.h"
#include "troupe/compute/node/node_limits.h"

namespace troupe {

// What other threads of the node need to use the cluster. A value that any thread may copy.
struct NodeAccess {
  LoopRef loop;          // The compute thread.
  ClientOptions client;  // For a client that gets the map from this node.
  // Runs on the compute thread, and may be used only there.
  BlobBackend* blob_backend = nullptr;

  // Returns Blobs for the thread with this inbox. They pass all work to the compute thread.
  Blobs BlobsFor(std::shared_ptr<ThreadInbox> thread) const;
};

struct ComputeLoop {
  Machine& machine;  // Use only its thread-safe functions.
  Host& host;
  Client& client;
  std::string node;  // The name of this node.
  Boot boot;
  SharedMap map;  // The newest map of the node. Never null.
  NodeAccess access;
  NodeLimits limits;
};

class NodeService {
 public:
  virtual ~NodeService() = default;

  virtual void OnMap() {}  // ComputeLoop::map has changed.
  // Called after each change of the list of jobs, and every few seconds.
  virtual void OnJobs(const std::vector<Job>&) {}
  // Takes over a bulk connection that is addressed to this service.
  virtual void OnArrival(BulkArrival) {}
  // Called when the node drains before it shuts down. Resolves when the service has handed over to
  // other nodes everything that the shutdown would lose.
  virtual kj::Promise<void> Drain() { return kj::READY_NOW; }
};

}  // namespace troupe
