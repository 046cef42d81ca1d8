// SideWorkload: actors and clients that run beside the main workload of a storm, and check
// themselves. This is how modules take part in storms.
//
// Used on the cluster's thread, and destroyed before the cluster.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "troupe/sim/cluster.h"
#include "troupe/storm/history.h"

namespace troupe::sim {

class SideWorkload {
 public:
  using Problem = std::function<void(const std::string& checker, const std::string& what)>;
  // Lets time pass until `done` returns true or the limit is over.
  using Until = std::function<bool(std::function<bool()> done, absl::Duration limit)>;
  using Maker = std::function<std::unique_ptr<SideWorkload>(Cluster&, Problem)>;

  virtual ~SideWorkload() noexcept(false) = default;
  virtual void Start() = 0;
  virtual void Finish(const Until& until) = 0;  // Stops and checks, after all faults have ended.
  virtual uint64_t answered() const { return 0; }
  virtual const History* counters() const { return nullptr; }  // Must be linearizable.
};

// ---- These two do nothing unless the program links the storm of the modules.

// Hosts the actors of the workloads that the seed chooses.
enum class WallClocks : uint8_t { kSteady, kJumping };
std::vector<SideWorkload::Maker> HostWorkloadsOfModules(uint64_t seed, WallClocks clocks,
                                                        Registry& registry);

// Resolves to what `troupe status` prints if it says that all is well, else to an empty text.
kj::Promise<std::string> StatusIfAllIsWell(Client& client, absl::Duration limit);

}  // namespace troupe::sim
