// KillRun: runs a cluster of processes that counts words while its nodes are killed. The demo and
// the failover benchmark use it.
//
// Threads: use a KillRun only on the event loop of its Host. Errors: a task fails if the cluster
// does not reach the expected state in time. The error message names that state.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "cluster_processes.h"
#include "coverage.h"
#include "load.h"
#include "troupe/actors/client_access.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

// The effects of killing one node.
struct KillReport {
  std::string node;
  bool coordinator = false;
  double gap_ms = 0;        // The longest time that any call waited for its answer after the kill.
  double redundant_ms = 0;  // How long it took until every shard had all its replicas again.
};

// How the actors' counts differ from the expected counts: the sum of what is missing (`lost`), and
// the sum of what was counted too often (`doubled`).
struct KillTally {
  uint64_t lost = 0;
  uint64_t doubled = 0;
};

class KillRun {
 public:
  // All arguments must outlive this object. `say` is called with a line of text for each event.
  KillRun(troupe::Host& host, ClusterProcesses& cluster, const std::vector<std::string>& words,
          size_t in_flight, std::function<void(const std::string&)> say);

  // Starts the processes and waits until all nodes are in the cluster. Makes no calls yet.
  troupe::Task<void> Found();
  // Kills a node with SIGKILL, and waits until every shard has all its replicas. Then starts the
  // node again, and waits until its replicas are in sync. Call load().Start() before. With kCrash,
  // a call to one of the node's actors crashes it instead.
  enum class By { kKill, kCrash };
  troupe::Task<KillReport> Kill(size_t victim, By by = By::kKill);
  // Reads the count of every word. The purpose is to make each primary ask for read leases, which
  // it does only for a while after a read.
  troupe::Task<void> ReadAll();
  // Reads the count of every word and compares it with `expected`.
  troupe::Task<KillTally> Compare(std::map<std::string, uint64_t> expected);

  troupe::Task<void> Sleep(absl::Duration duration);

  Load& load() { return *load_; }
  troupe::Client& client() { return *client_; }

 private:
  const troupe::SharedMap& map() const { return troupe::ClientAccess(*client_).map(); }
  troupe::Task<void> WaitFor(std::string what, absl::Duration limit,
                             std::function<bool(const Coverage&)> done);
  troupe::Task<void> Crash(size_t victim);
  troupe::Task<std::string> Coordinator();
  troupe::Task<uint64_t> CountOf(std::string word);

  troupe::Host& host_;
  ClusterProcesses& cluster_;
  const std::vector<std::string>& words_;
  const size_t in_flight_;
  const std::function<void(const std::string&)> say_;
  std::optional<troupe::Client> client_;
  std::optional<Load> load_;
};
