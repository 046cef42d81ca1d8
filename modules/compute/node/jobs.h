// Jobs: tells the nodes which teams and bags have work for them (jobs.capnp).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/actors/registry.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class Client;

inline constexpr char kLauncherWatcher[] = "troupe run";  // No node can have this name.

struct Job {
  enum class Kind : uint8_t { kBag, kTeam } kind;
  std::string name;
  uint64_t version;  // Rises with each TouchJob().
};

void HostJobs(Registry& registry);
bool HostsJobs(const Registry& registry);
bool RunsProgram(const NodeEntry& node);  // True if the node runs a troupe::Program.
// Returns the nodes that are UP and run a troupe::Program, sorted by name. Only these nodes store
// blobs and run ranks and tasks. The pointers are valid as long as the map.
std::vector<const NodeEntry*> ComputeNodes(const ClusterState& map);

// The actors of teams and bags call these two while they handle a call. TouchJob() adds the job to
// the list of jobs, or raises its version if it is listed. CloseJob() removes it from the list.
void TouchJob(ActorContext& context, Job::Kind kind, std::string name);
void CloseJob(ActorContext& context, Job::Kind kind, std::string name);

// Returns the list of jobs. For clients that poll.
Task<std::vector<Job>> ListJobs(Client& client);
// Calls `on_list` with the list of jobs at once, after each change, and every few seconds. Never
// ends. `node` is the name of the caller's node, or kLauncherWatcher.
Task<void> WatchJobs(Client& client, std::string node,
                     std::function<void(const std::vector<Job>&)> on_list);

}  // namespace troupe
