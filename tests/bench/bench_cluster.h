// BenchCluster: node processes on this machine, and a client that is connected to them.
//
// A BenchCluster has an event loop, so a thread can have only one connected BenchCluster at a time.
// Errors are thrown.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster_processes.h"
#include "settings.h"
#include "troupe/actors/client.h"
#include "troupe/runtime/uv_machine.h"

// Return the processors for the client, and for the server or the primary. They differ, so that
// each message goes from one processor to another, as it would between machines. Both are -1 (any)
// if this machine has only one processor.
int ClientCpu();
int ServerCpu();

// Returns places for `count` nodes. The first node has ServerCpu() to itself.
std::vector<NodePlace> PinnedPlaces(int count);

// Waits until all `nodes` are up and every shard has all its replicas, and returns a client.
kj::Own<troupe::Client> ConnectToFullCluster(troupe::UvMachine& machine,
                                             const std::vector<std::string>& nodes);

class BenchCluster {
 public:
  // Starts the nodes, and waits until every shard has all its replicas. The nodes have one worker,
  // unless `arguments` say otherwise. Without `binary`, the nodes run troupe-bench-node.
  BenchCluster(const BenchSettings& settings, std::vector<NodePlace> places,
               std::vector<std::string> arguments = {}, std::string binary = {});
  // Starts the nodes exactly as `plan` says. `certificates` are those of the client.
  explicit BenchCluster(ClusterPlan plan, std::optional<troupe::Certificates> certificates = {});

  // Returns a new tag in braces, for use in actor keys. All actors whose keys contain the tag are
  // in the same shard, and the primary of this shard is on the first node.
  std::string NewAffinity();

  troupe::Client& client() { return *client_; }
  kj::Own<troupe::Client> NewClient();  // A further one.
  kj::WaitScope& scope() { return machine_->wait_scope(); }
  const std::vector<NodeProcess>& nodes() const { return processes_.nodes(); }

  ClusterProcesses& processes() { return processes_; }
  // Replaces the client by a new one, and waits until every shard has all its replicas.
  void Connect();
  void Disconnect();  // Also ends the event loop.

 private:
  ClusterProcesses processes_;
  const std::optional<troupe::Certificates> certificates_;
  kj::Own<troupe::UvMachine> machine_;
  kj::Own<troupe::Client> client_;
  uint64_t affinities_ = 0;
};
