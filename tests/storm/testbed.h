// Testbed: a cluster as its clients see it. A workload knows nothing else, so it runs in the
// simulator (sim_testbed.h) and against real processes (tests/chaos/chaos_cluster.h).
//
// Threads: a testbed, its clients and its workloads share one thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/host.h"

namespace troupe::sim {

// A checker calls this function when it finds something wrong.
using Problem = std::function<void(const std::string& checker, const std::string& what)>;

class Testbed {
 public:
  explicit Testbed(Problem report) : problem(std::move(report)) {}
  virtual ~Testbed() = default;

  virtual absl::Time Now() = 0;  // A run begins at absl::UnixEpoch().
  // Lets time pass until `done` returns true. Returns false if `limit` passes first. Do not call it
  // in the continuation of a promise.
  virtual bool RunUntil(std::function<bool()> done, absl::Duration limit) = 0;
  void Run(absl::Duration time) {
    RunUntil([] { return false; }, time);
  }
  // Runs `step` later, at a moment when it may add and remove clients.
  virtual void After(absl::Duration delay, std::function<void()> step) = 0;

  virtual std::vector<std::string> names() = 0;  // Of the nodes.
  virtual SharedMap NewestMap() = 0;             // Null if there is none yet.

  virtual Client& AddClient(const std::string& name) = 0;
  virtual Client& client(const std::string& name) = 0;
  virtual void RemoveClient(const std::string& name) = 0;  // Even while its calls are open.
  // Adds a machine for several clients. Simulated faults spare it. In a real run, all clients
  // share one machine.
  virtual Host& AddMachine(const std::string& name) = 0;
  virtual Client& AddClientOn(Host& machine, const std::string& name) = 0;

  const Problem problem;
};

}  // namespace troupe::sim
