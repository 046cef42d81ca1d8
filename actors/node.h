// Node: one process of the cluster. Membership runs on the control loop, and actors run on the
// worker loops.
//
//   Registry registry;
//   registry.Host<CounterActor>();
//   Node node(machine, registry, options);
//   auto started = node.Start();           // Binds the port, or returns why it cannot.
//   node.Ready().wait(machine.wait_scope());
//
// Most programs use troupe::Main (main.h), which reads the settings and does all of this.
//
// Threads: use and destroy a Node only on the control loop. The destructor stops the workers.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/replica_options.h"
#include "troupe/membership/membership.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ShardReplica;

// The options of a node with a data directory. Tests lower them, so that a short run has
// checkpoints and scrubs, too.
struct DiskOptions {
  // The node writes a checkpoint when its write-ahead log has this size, and is also larger than
  // the checkpoint would be. A restart reads the whole log.
  uint64_t log_bytes = 32 << 20;
  // The least pause between two searches of the whole disk for damage, and before the first.
  absl::Duration scrub_rest = absl::Minutes(1);
};

struct NodeOptions {
  MembershipOptions membership;
  size_t workers = 1;  // At most 256.
  // How much memory the node may use (docs/guide/deployment.md, "Memory"). If this is 0, or the
  // process has a lower limit, that limit applies.
  uint64_t memory_bytes = 0;
  ReplicaOptions replica;
  DiskOptions disk;
};

class Node final {
 public:
  // `machine` must outlive the node. The node hosts those types of `registry` whose role is in
  // MembershipOptions::roles, or all types if no roles are set. If the machine has a data
  // directory, all of them are durable, except those that are memory-only. Throws if an object that
  // these types use is not provided, or cannot be made.
  Node(Machine& machine, const Registry& registry, NodeOptions options);
  ~Node() noexcept(false);
  KJ_DISALLOW_COPY(Node);

  // Binds the port, and begins to join or to found a cluster. Errors: AlreadyExists (the port is in
  // use), InvalidArgument, DataLoss. Each error message names the setting or the file.
  absl::Status Start();

  // Resolves once this node has joined and is UP, its workers run and have the cluster map, and
  // the replicated register that stores the cluster map has all its voters. In a rolling restart,
  // the next node may be restarted then (P2.6). Rejects if this can never happen, for example
  // because another process has taken over this node's name.
  kj::Promise<void> Ready();
  // Rejects when the node has to end, because another process has taken over its name, its types do
  // not fit those of the cluster, its disk fails, or an actor keeps a worker blocked.
  kj::Promise<void> Failed();

  // Ends the node in an orderly way, as SIGTERM does. Resolves when the process may end. A node
  // that is still joining first tries to finish that, for up to 2 s. May be called once.
  //
  // A node with a data directory will be back. It hands over its primaries, and its vote if another
  // node can take it, and then counts as down. The cluster keeps its places (P2.13). It ends within
  // `limit`, unless it has the last replica of a memory-only shard. Any other node does Leave().
  kj::Promise<void> Drain(absl::Duration limit);
  // Like Drain(), but the node leaves for good, and the cluster shrinks. After `limit`, it leaves
  // even if actors are still running methods. But it stays a member and serves calls as long as it
  // has the last replica of a shard, or no majority of the voters answers. The log and `troupe
  // status` then say why.
  kj::Promise<void> Leave(absl::Duration limit);

  const std::string& address() const;  // The bound address. Valid after Start().
  Membership& membership();
  // Returns true if Ready() has resolved and the cluster map still shows this node as UP. Stays
  // true even if the register loses a voter later.
  bool ready() const;
  // Returns true while a worker is blocked. The destructor would wait for it, so end the process
  // without destroying the node.
  bool blocked() const;
  // Calls `look` for each shard replica of this node. For checks in simulations only
  // (sim::Cluster), because all event loops must run on one thread.
  void ForEachReplica(const std::function<void(const ShardReplica&)>& look) const;
  // Returns the number of shards for which this node has the primary replica, according to the
  // newest map.
  size_t primaries() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe
