// ChaosRun: runs a cluster and its clients while one fault after another strikes. At the end, it
// checks the answers that the clients got.
//
// Threads: use a ChaosRun only on the event loop of its Host. Errors: if the cluster does not
// start, Run() fails. Later errors are listed in ChaosFindings.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "chaos_cluster.h"
#include "faults.h"
#include "ground.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"
#include "workload.h"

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
  std::vector<std::string> violations;  // Empty if all is well.
  bool linearizable = false;
  bool healthy = false;     // True if the cluster was healthy after every fault.
  uint64_t lost = 0;        // Number of counters that lack an answered call of add().
  uint64_t doubled = 0;     // Number of counters that counted a call of add() twice.
  size_t memory_bytes = 0;  // The highest memory use of any node.
  // The longest time in which no call was answered although a majority of the nodes could answer.
  double silent_seconds = 0;
  // The final memory of the node that is never killed, relative to its memory when warmed up.
  double growth = 0;
  double seconds = 0;
};

class ChaosRun {
 public:
  // `host` and `ground` must outlive this object.
  ChaosRun(Host& host, Ground& ground, ChaosOptions options);

  Task<void> Run();

  const ChaosFindings& findings() const { return findings_; }
  const Workload& workload() const { return workload_; }

 private:
  Task<void> Found();
  Task<void> Suffer();
  Task<void> Check();
  Task<void> Watch();  // Looks for problems every second. Runs until cancelled.
  Task<void> Sleep(absl::Duration duration);
  void LookForTroubles();
  Task<void> Listen();  // Measures the longest time without an answered call. Runs until cancelled.
  void JudgeHistory();
  void JudgeGrowth();
  void CompareCounters();
  void Say(const std::string& text) const;
  void Violation(const std::string& text);
  double Seconds() const;

  Host& host_;
  Ground& ground_;
  const ChaosOptions options_;
  const absl::Time began_;
  ChaosCluster cluster_;
  Workload workload_;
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
