// Cluster: simulates a whole troupe cluster with its clients, network and disks, in one thread and
// on virtual time. A seed makes each run repeatable.
//
//   Registry registry;
//   registry.Host<AccountActor>();
//   sim::Cluster cluster({.seed = 1, .nodes = {"a", "b", "c"}}, registry);
//   Client& client = cluster.AddClient("teller");
//   ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
//   uint64_t balance = cluster.Await(client.Get<Account>("alice").Deposit(5));
//   cluster.Kill("b");
//   cluster.Run(absl::Seconds(5));
//
// The nodes run the production code; only their Host (network, clocks, disks) is simulated. Virtual
// time passes only in Run(), RunUntil(), AwaitStable() and Await(). Equal seeds and equal calls
// give equal runs. The functions of world() cause further faults, such as clocks that drift and
// disks that fail.
//
// Threads: use a Cluster only on the thread that created it. The cluster makes the thread's KJ
// event loop, so a thread can have only one Cluster at a time. Destroy the promises of clients
// before the cluster. Cause faults between the calls that let virtual time pass, or in
// world().After(), but never in code of a node or in the continuation of a promise. Misuse throws
// kj::Exception. See docs/simulation.md.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/client.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/node.h"
#include "troupe/runtime/task.h"
#include "troupe/sim/sim_world.h"

namespace troupe::sim {

struct ClusterOptions {
  uint64_t seed = 1;
  std::vector<std::string> nodes = {"a", "b", "c"};  // These nodes create the cluster together.
  size_t workers = 1;
  // If set, it is asked instead whenever a node starts.
  std::function<size_t(const std::string& node)> workers_of = nullptr;
  // The settings with which the cluster is created. There are fewer shards than in production,
  // because each shard makes every run slower.
  ClusterConfig config = {.shards = 16};
  // Zone of each node. Nodes that are not listed have no zone.
  std::map<std::string, std::string> zones = {};
  std::set<std::string> diskless = {};  // Nodes without a data directory.
  // The actor types of each node that runs a different program than the other nodes. Nodes that are
  // not listed host the actor types of the constructor's `registry`. All registries must outlive
  // the cluster.
  std::map<std::string, const Registry*> registries = {};
  // The roles of each node, such as "gpu". A node runs only actor types that have one of its roles.
  // A node that is not listed runs all actor types of its program.
  std::map<std::string, std::vector<std::string>> roles = {};
  // If true, all types are durable on nodes with a data directory, as in production. If false,
  // only those that ask for it are, so that a restart also tests how a replica is fetched again.
  bool on_disk = false;
  // Replaces MembershipOptions::rebuild_after, so that a cluster is soon whole without a dead node.
  absl::Duration rebuild_after = absl::Seconds(2);
  // Further options for every node. The cluster itself sets the name, address and seeds.
  NodeOptions node = {};
  SimOptions world = {};
};

class Cluster {
 public:
  // `registry` must outlive the cluster.
  Cluster(ClusterOptions options, const Registry& registry);
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  SimWorld& world() { return world_; }
  const ClusterOptions& options() const { return options_; }
  // Returns all nodes that were ever added and have not left, alive or not.
  const std::vector<std::string>& names() const { return names_; }
  // Returns true if the node's process is running.
  bool has(const std::string& name) const { return nodes_.contains(name); }
  Node& node(const std::string& name) { return *nodes_.at(name); }
  bool paused(const std::string& name) const { return paused_.contains(name); }
  std::string AddressOf(const std::string& name) { return world_.Ip(name) + ":7100"; }

  // ---- Time
  void Run(absl::Duration duration) { world_.RunFor(duration); }
  // Runs until `done` returns true. Calls `done` after every event. Returns false if `limit` passes
  // first.
  bool RunUntil(std::function<bool()> done, absl::Duration limit = absl::Seconds(30));
  // Runs until stable() is true. Returns false if `limit` passes first; Describe() then shows why.
  bool AwaitStable(absl::Duration limit = absl::Seconds(30));
  // Returns true if all running nodes are ready and every shard has as many replicas as it can
  // have. LOST shards are ignored, because usually only an operator brings them back.
  bool stable();
  // Lets time pass until the promise is done, and returns its value. If that takes longer than
  // `limit`, Await() throws and TryAwait() returns nullopt.
  template <typename T>
  T Await(kj::Promise<T> promise, absl::Duration limit = absl::Seconds(60)) {
    auto value = TryAwait(kj::mv(promise), limit);
    KJ_REQUIRE(value.has_value(), "no answer within the limit");
    return std::move(*value);
  }
  template <typename T>
  std::optional<T> TryAwait(kj::Promise<T> promise, absl::Duration limit);
  void Await(kj::Promise<void> promise, absl::Duration limit = absl::Seconds(60)) {
    Await(promise.then([] { return true; }), limit);
  }
  template <typename T>
  T Await(Task<T> task, absl::Duration limit = absl::Seconds(60)) {
    return Await(kj::mv(task).AsPromise(), limit);
  }
  // Calls `step` after each simulated event, but at most once in each period `every`. Use it for
  // checks that must hold at every moment. A new `step` replaces the one before. `step` must not
  // let virtual time pass.
  void OnStep(kj::Function<void()> step, absl::Duration every = absl::ZeroDuration());

  // ---- State of the cluster
  // The newest cluster map that any running node has; null if no node has a map.
  SharedMap NewestMap();
  // The name of the coordinator, according to the first node that knows it. Empty if no node knows
  // it.
  std::string Coordinator();
  // The node with the primary of the actor's shard, according to the newest map. Empty if there is
  // none.
  std::string PrimaryOf(const ActorId& actor);
  // Describes the cluster map and the state of each node, in several lines.
  std::string Describe();

  // ---- Faults
  // Kills the node's process. The kernel then closes the connections of the process, which peers
  // notice.
  void Kill(const std::string& name, SimDiskAfter disk = SimDiskAfter::kErase);
  // Switches the node's machine off. The peers get no sign of that: their connections to the node
  // just stop responding.
  void PowerOff(const std::string& name, SimDiskAfter disk = SimDiskAfter::kErase);
  // Starts a node that was killed or has left, on the same machine. If Node::Start() fails, for
  // example with DataLoss, TryRestart() returns the error, and the node does not run.
  void Restart(const std::string& name);
  absl::Status TryRestart(const std::string& name);
  // Lets the node run another program from its next start on, as in a rolling upgrade. The new
  // program hosts the actor types of `registry`, which must outlive the cluster. You can also call
  // this for a node that you will add later.
  void SetProgram(const std::string& name, const Registry& registry) {
    registries_[name] = &registry;
    ++builds_[name];
  }
  // Returns why the node's process last ended by itself. Empty if it never ended by itself.
  std::string WhyEnded(const std::string& name) const;
  void Pause(const std::string& name, SimPause what = SimPause::kProcess);
  void Resume(const std::string& name);
  void Partition(const std::string& a, const std::string& b) { world_.Partition(a, b); }
  void Isolate(const std::string& name) { world_.Isolate(name); }
  // Partitions the network so that messages pass only within each side. Machines that are on no
  // side reach all others.
  void Partition(const std::vector<std::vector<std::string>>& sides);
  void Heal() { world_.HealAll(); }  // Ends all network faults.

  // ---- Changes that an operator makes
  void Add(const std::string& name);  // Starts a new node, which joins the cluster.
  // Like Add(), but the node advertises an address at which nothing listens, until CorrectAddress()
  // is called.
  void AddMisplaced(const std::string& name);
  void CorrectAddress(const std::string& name);
  // Tells the node to leave the cluster for good (Node::Leave). Once the node has left, its process
  // ends, and names() no longer has it. While the cluster still needs replicas on this node, the
  // node continues to answer calls, even beyond `limit`. Kill() ends the process at once.
  void Leave(const std::string& name, absl::Duration limit = absl::Seconds(20));
  // Does what SIGTERM does (Node::Drain). The process ends a little later, and its disk stays.
  void Stop(const std::string& name, absl::Duration limit = absl::Seconds(20));
  bool leaving(const std::string& name) const { return leaving_.contains(name); }

  // ---- Clients, each on a machine of its own
  Client& AddClient(const std::string& name);
  Client& client(const std::string& name) { return *clients_.at(name); }
  std::vector<std::string> client_names() const;
  // Kills the client's process, even while its calls are open.
  void RemoveClient(const std::string& name);

 private:
  void AddMachine(const std::string& name);
  absl::Status StartNode(const std::string& name);
  void EndSoon(const std::string& name, void (Cluster::*how)(const std::string&));
  void EndOfItself(const std::string& name) { Kill(name, SimDiskAfter::kKeep); }
  void NodeGone(const std::string& name);
  void EndAfterLeaving(const std::string& name);
  void EndAfter(kj::Promise<void> drain, const std::string& name,
                void (Cluster::*how)(const std::string&));

  SimWorld world_;
  const Registry& registry_;
  const ClusterOptions options_;
  std::vector<std::string> names_;
  std::vector<std::string> seeds_;
  std::map<std::string, std::unique_ptr<Node>> nodes_;
  // The actor types of each node that runs a different program. All other nodes use `registry_`.
  std::map<std::string, const Registry*> registries_;
  std::map<std::string, uint64_t> builds_;  // How often each node has got another program.
  std::map<std::string, std::string> why_ended_;
  std::map<std::string, uint64_t> runs_;  // How often each node was started.
  std::map<std::string, kj::Promise<void>> leaving_;
  // For each node, a promise that ends the simulated process when Node::Failed() reports an error.
  // The main() of a real node does the same.
  std::map<std::string, kj::Promise<void>> failing_;
  std::map<std::string, std::unique_ptr<Client>> clients_;
  std::set<std::string> paused_;
  std::set<std::string> misplaced_;  // Nodes that advertise a wrong address.
};

template <typename T>
std::optional<T> Cluster::TryAwait(kj::Promise<T> promise, absl::Duration limit) {
  bool done = false;
  auto watched = promise
                     .then(
                         [&done](T&& value) {
                           done = true;
                           return kj::mv(value);
                         },
                         [&done](kj::Exception&& e) -> T {
                           done = true;
                           Throw(kj::mv(e));
                         })
                     .eagerlyEvaluate(nullptr);
  if (!RunUntil([&done] { return done; }, limit)) return std::nullopt;
  return AsTask(kj::mv(watched)).Wait(world_.scope());
}

}  // namespace troupe::sim
