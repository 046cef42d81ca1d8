// Ground: gives the nodes of a run their addresses, directories, and a network that can fail.
//
// With the necessary rights, each node gets its own network namespace, and the clients share
// another one. A switch in user space connects the namespaces. Each node gets a small tmpfs for its
// data. Without these rights, nodes and clients run on loopback, where a proxy simulates the
// network, and complaint() says which right is missing. When the process ends, even by a crash,
// everything disappears that this object has made, except the directory of the run. If the run
// cannot remove this directory, the next run removes it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cluster_processes.h"
#include "disk_delay.h"
#include "network_lab.h"
#include "run_directory.h"
#include "tap_switch.h"

namespace troupe::chaos {

enum class GroundKind : uint8_t { kNamespaces, kLoopback };

class Ground {
 public:
  // Uses kLoopback instead of kNamespaces where the system does not allow namespaces. Call this
  // while the process has only one thread, which then stays in the clients' namespace. Throws
  // std::runtime_error.
  Ground(GroundKind wanted, size_t nodes, uint64_t seed);
  ~Ground();
  Ground(const Ground&) = delete;
  Ground& operator=(const Ground&) = delete;

  GroundKind kind() const { return lab_ ? GroundKind::kNamespaces : GroundKind::kLoopback; }
  const std::string& complaint() const { return complaint_; }
  // The rules of the network links between machines. Machine number i is node i, and the last
  // machine is that of the clients.
  LinkRules& rules() { return *rules_; }
  std::vector<NodePlace> places() const { return places_; }
  RunDirectory& directory() { return directory_; }
  std::string DataOf(size_t node) const;

  bool has_small_disks() const { return small_disks_; }
  void FillDisk(size_t node);  // Leaves no free byte on the node's disk.
  void FreeDisk(size_t node);
  void WipeDisk(size_t node);  // Call this only while the node does not run.
  DiskDelay& disk_delay(size_t node) { return *disk_delays_[node]; }

 private:
  void UseNamespaces(size_t nodes, uint64_t seed);
  void UseLoopback(size_t nodes, uint64_t seed);
  void MakeDisks(size_t nodes);

  RunDirectory directory_;
  std::string complaint_;
  bool private_mounts_ = false;
  bool small_disks_ = false;
  std::unique_ptr<NetworkLab> lab_;
  std::unique_ptr<InNamespace> inside_;
  std::unique_ptr<LinkRules> rules_;
  std::vector<NodePlace> places_;
  std::vector<std::unique_ptr<DiskDelay>> disk_delays_;
};

}  // namespace troupe::chaos
