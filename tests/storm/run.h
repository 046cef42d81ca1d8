// Run: simulates one seed: a cluster under load is struck by faults, recovers, and is checked.
//
// Every second seed runs a trial (see below): a small cluster with extreme settings. All other
// seeds run the Cells and check the Invariants. If the faults of such a run stay within the fault
// budget, Ledgers and the workloads of modules run, too. `./dev sim` runs both kinds of seeds.
//
// The options, including the seed, determine everything: equal options give equal results, with
// equal trace hashes, in any build. A problem is a wrong answer, an invariant that does not hold, a
// history that is not linearizable, or a cluster that does not answer calls soon after the faults
// have ended. If the cluster does not answer calls, the report lists the callers that wait for an
// answer, and what they wait for.
//
// Threads: call RunSeed() on a thread that has no KJ event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/sim/cluster.h"
#include "troupe/storm/nemesis.h"
#include "troupe/storm/pace.h"
#include "troupe/storm/workload.h"

namespace troupe::sim {

enum class BudgetChoice : uint8_t { kBySeed, kWithin, kBeyond };
// Where actors keep their state in a run. With kOnDisk all types are durable.
enum class StateChoice : uint8_t { kInMemory, kOnDisk };

struct RunOptions {
  uint64_t seed = 1;
  size_t nodes = 0;                                // 3 to 9, or 0 to let the seed decide.
  absl::Duration duration = absl::ZeroDuration();  // How long faults strike; 0: the seed decides.
  std::vector<const Nemesis*> nemeses = {};
  enum class Choice : uint8_t { kBySeed, kThese } choice = Choice::kBySeed;
  BudgetChoice budget = BudgetChoice::kBySeed;
  // Name of the fault script with which the run begins (prefixes.h). A run with a script is called
  // a trial. "none" means no script. If empty, the seed decides, but there is no script if any of
  // nodes, duration, nemeses, budget, adjust or watch is set.
  std::string prefix = {};
  StateChoice state = StateChoice::kInMemory;
  WorkChoice work = WorkChoice::kTakesNoTime;
  WorkloadChoice workloads = WorkloadChoice::kBySeed;
  // May change the cluster's options before the start.
  std::function<void(ClusterOptions&)> adjust = nullptr;

  // If set, `watch` is called with the new cluster and returns a function. That function is called
  // after every simulated event, checks the cluster, and reports errors to the given Problem.
  using Problem = std::function<void(std::string)>;
  std::function<std::function<void()>(Cluster&, Problem)> watch = nullptr;
};

struct RunResult {
  uint64_t seed = 0;
  std::vector<std::string> problems;  // At most 10 problems; empty if all is well.
  std::string checker;                // The checker that found the first problem.
  // The script that began the trial; empty if the run was no trial.
  std::string prefix;
  std::vector<std::string> nemeses;
  std::vector<std::string> said;  // The last faults that were begun.
  size_t nodes = 0;
  FaultBudget budget = FaultBudget::kWithin;
  absl::Duration virtual_time;
  uint64_t trace_hash = 0;
  uint64_t answered = 0;  // Number of answered calls.
  uint64_t unknown = 0;
  size_t lost_shards = 0;
};

RunResult RunSeed(const RunOptions& options);

// Trials use small clusters with few shards, and extreme links, disks, clocks and time limits,
// because errors that are rare in a large cluster are frequent there. With an even seed, a trial
// begins with a prefix (prefixes.h): a script that causes a situation that random faults cause too
// rarely. After that, each trial has random faults. The first problem ends the trial. It ignores
// the options nodes, duration, nemeses, budget and watch.
RunResult RunTrial(const RunOptions& options);

}  // namespace troupe::sim
