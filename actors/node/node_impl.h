// Node::Impl: one node of the cluster. Connects the node's membership with its workers, and decides
// when the node serves calls, leaves the cluster or joins it again.
//
// Used on the control loop only. The parts around it:
//   NodeListener    accepts connections, and hands them to the membership or to a worker
//   NodeDisk        opens the state on disk, and replaces its log by checkpoints
//   NodeWorkers     starts and stops the workers, and runs functions on their event loops
//   WorkerRequests  does what the workers ask of the rest of the node
//   PrimaryMover    moves primaries to other nodes
//   NodeTroubles    notices a full disk and the like
//   Watchdog        deals with workers that an actor blocks
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/actors/node.h"
#include "troupe/actors/node/node_disk.h"
#include "troupe/actors/node/node_listener.h"
#include "troupe/actors/node/node_outcome.h"
#include "troupe/actors/node/node_troubles.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/node/primary_mover.h"
#include "troupe/actors/node/watchdog.h"
#include "troupe/actors/node/worker_requests.h"
#include "troupe/membership/membership.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Node::Impl final : private Membership::Watcher, private NodeSelf {
 public:
  Impl(Machine& machine, const Registry& registry, NodeOptions options);
  ~Impl() noexcept(false);
  KJ_DISALLOW_COPY(Impl);

  // Each of these functions does the work of the function of Node with the same name (node.h).
  absl::Status Start();
  kj::Promise<void> Ready() { return outcome_.Ready(); }
  kj::Promise<void> Failed() { return outcome_.Failed(); }
  // With kRemoval, an operator has asked the node to leave, and it waits until all is handed over.
  enum class Departure : uint8_t { kStop, kLeave, kRemoval };
  Task<void> End(Departure departure, absl::Duration limit);
  bool will_return() const { return machine_.data_directory() != nullptr; }
  const std::string& address() const { return listener_.address(); }
  Membership& membership() override { return *membership_; }
  bool ready() const;
  bool blocked() const { return workers_.AnyBlocked(); }
  void ForEachReplica(const std::function<void(const ShardReplica&)>& look) const {
    workers_.ForEachReplica(look);
  }
  size_t primaries() const;

 private:
  // Implements Membership::Watcher.
  void OnMap(const SharedMap& map) override;
  void OnJoined(Boot boot) override;
  void OnOutcast(const Outcast& outcast) override;
  void OnUnfit(const std::string& why) override { outcome_.Fail(why); }
  void OnCrash(const Bug& bug) override { workers_.OnCrash(bug); }
  void OnClock() override { workers_.OnClock(); }
  // Implements NodeSelf.
  Machine& machine() override { return machine_; }
  const Registry& registry() const override { return registry_; }
  const NodeOptions& options() const override { return options_; }
  NodeWorkers& workers() override { return workers_; }
  uint64_t boot() const override { return boot_; }
  void Fail(std::string_view why) override { outcome_.Fail(why); }
  void OnDiskFailure(std::string_view why) override;
  DiskFigures disk_figures() const override { return troubles_.disk_figures(); }
  kj::Promise<Payload> CollectStatus() override;
  std::string WhyNotReady() const override;

  absl::Status StartMembership();
  void PublishMap();
  kj::Own<Tasks> NewTasks() const {
    return kj::heap<Tasks>(machine_.control().log(), "node task failed");
  }
  Task<void> StartWorkers();
  kj::Promise<void> OrDiskFailure(kj::Promise<void> work);
  Task<void> WatchDisk();
  bool ReplaceDamagedFiles();
  Task<void> Depart(Departure departure, absl::Time deadline);
  Task<void> HandOver(Departure departure, absl::Time deadline);
  void LeaveIfRemoved(const ClusterState& map);
  Task<void> JoinAnew(Outcast outcast);

  Machine& machine_;
  const std::set<std::string> roles_known_;  // The roles of all actor types in this program.
  Registry registry_;                        // The actor types that this node hosts.
  NodeExtensions extensions_;
  const NodeOptions options_;
  const std::unique_ptr<NodeDisk> disk_;  // Null if the node stores no actors.
  NodeWorkers workers_;
  NodeListener listener_;
  std::unique_ptr<Membership> membership_;
  std::unique_ptr<WorkerRequests> requests_;  // Null before this process has joined.
  NodeTroubles troubles_;
  // True if this process has received a map in which no voter was missing, since it joined the
  // cluster.
  bool saw_whole_voters_ = false;
  Boot boot_ = 0;
  bool draining_ = false;
  PrimaryMover mover_;
  NodeOutcome outcome_;
  std::unique_ptr<Watchdog> watchdog_;  // Null unless the workers run.
  uint64_t bugs_logged_ = 0;            // The version of the map up to which its bugs are logged.
  kj::Own<Tasks> tasks_;
  bool joining_anew_ = false;
  kj::Promise<void> rejoin_ = nullptr;
  kj::Promise<void> removal_ = nullptr;
  bool departed_ = false;
};

}  // namespace troupe
