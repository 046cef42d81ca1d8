// ChaosRun: a storm of real processes. All workloads run while one fault after another strikes, and
// the cluster must be healthy again after each.
//
// Threads: use a ChaosRun only on the event loop of its machine. Errors: if the cluster does not
// start, Run() throws. Later errors are listed in ChaosFindings.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "chaos_cluster.h"
#include "faults.h"
#include "ground.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"
#include "troupe/storm/driver.h"

namespace troupe::chaos {

struct ChaosOptions {
  uint64_t seed = 0;
  absl::Duration length = absl::Minutes(10);
  size_t nodes = 5;
  size_t at_once = 1;              // Maximum number of nodes with a fault.
  std::vector<std::string> kinds;  // The kinds of faults to use.
  std::string binary;
  // If true, one node is never killed, and the memory of this node must stop growing once the node
  // is warmed up.
  bool soak = false;
  size_t memory_max = 512u << 20;  // The limit for each node's resident memory, in bytes.
  absl::Duration health_limit = absl::Seconds(90);
};

// One fault that has happened.
struct FaultReport {
  double at_seconds = 0;
  std::string kind, what;
  double length_seconds = 0;
  // How many seconds after the end of the fault the cluster was healthy again. Negative if that
  // took longer than `health_limit`.
  double healthy_after_seconds = 0;
};

struct ChaosFindings {
  std::vector<FaultReport> faults;
  std::vector<std::string> violations;   // Empty if all is well.
  std::map<std::string, size_t> counts;  // How many violations each checker has found.
  bool healthy = false;                  // True if the cluster was healthy after every fault.
  size_t memory_bytes = 0;               // The highest memory use of any node.
  // The longest time in which no call was answered although a majority of the nodes could answer.
  double silent_seconds = 0;
  // The final memory of the node that is never killed, relative to its memory when warmed up.
  double growth = 0;
  double seconds = 0;
};

class ChaosRun final : public sim::Driver {
 public:
  // `machine` and `ground` must outlive this object.
  ChaosRun(UvMachine& machine, Ground& ground, ChaosOptions options);
  ~ChaosRun() override { workloads_.clear(); }

  void Run();
  const ChaosFindings& findings() const { return findings_; }

 private:
  bool Found() override;
  void Strike() override;
  bool Heal() override;
  void CheckNodes() override;
  void Round();
  Task<void> Watch();   // Checks the nodes every second. Runs until cancelled.
  Task<void> Listen();  // Measures the longest time without an answered call. Runs until cancelled.
  void JudgeGrowth();
  void Say(const std::string& text);
  void Violation(const std::string& checker, const std::string& text);
  double Seconds() { return absl::ToDoubleSeconds(cluster_.Now() - absl::UnixEpoch()); }

  Host& host_;
  const ChaosOptions options_;
  ChaosCluster cluster_;
  sim::Workload* races_ = nullptr;  // Listen() counts its answers.
  FaultDeck deck_;
  Random random_;
  ChaosFindings findings_;
  // The time since which the clients have been able to reach a majority of the nodes. It is
  // InfiniteFuture() while they cannot.
  absl::Time served_since_ = absl::InfiniteFuture();
  // The memory of the node that is never killed, measured every second.
  std::vector<size_t> spared_memory_;
};

}  // namespace troupe::chaos
