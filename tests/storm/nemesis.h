// Nemesis: one kind of fault that can strike a simulated cluster, with its name. Arena: what the
// faults need to know about the cluster, and what they have done to it so far.
//
// Nemesis::begin() strikes random nodes and returns a function that ends the fault. Some faults end
// at once. With FaultBudget::kWithin, each shard always keeps an in-sync replica, and a majority of
// the voters (the nodes that decide on the cluster map) always remains, even if other nodes are
// already lost or down. With kBeyond, faults may destroy shards, but still spare a majority of the
// voters and their disks.
//
// Threads: use these classes only on the cluster's thread. Begin and end faults between the calls
// that let virtual time pass. Some faults let time pass themselves.
// Source: FoundationDB's simulator (swarm of faults, a policy that forbids kills beyond the budget,
// swizzle-clogging).
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/runtime/random.h"
#include "troupe/sim/cluster.h"

namespace troupe::sim {

enum class FaultBudget : uint8_t { kWithin, kBeyond };

using PlantedBug = std::function<kj::Promise<void>()>;

// Returns how many nodes may have lost their votes at one time: just under half the number of
// voters, but at least one. Nodes that are no voters in `map` count, too. They may belong to a new
// set of voters that no map shows yet, and a change of the map needs a majority of that set as well
// (P2.4). That set may be smaller (P2.6).
size_t LostVotesMax(const ClusterState& map);

// The cluster that the faults strike, and the damage that they have done so far.
struct Arena {
  Arena(Cluster& c, Random r, FaultBudget b = FaultBudget::kWithin)
      : cluster(c), random(r), budget(b), link(c.options().world.link) {}

  Cluster& cluster;
  Random random;
  FaultBudget budget;
  // The current delay and loss of all links, as faults have changed them.
  SimLink link = {};
  std::set<std::string> unreadable = {};  // Nodes that stay down until their disk can be read.
  std::set<std::string> torn_disks = {};  // Nodes whose disk a crash may damage.
  std::set<VoterId> gone = {};            // Voters whose memory and disk are lost.
  // For each node, the voter id that the node had when its process last ended.
  std::map<std::string, VoterId> last_voters = {};
  // Nodes that lost memory and disk, and have not joined since.
  std::set<std::string> erased = {};
  std::set<std::string> set_back = {};  // See IsSetBack().
  int joined = 0;
  // While a fault sets it, the code that Cell.misbehave runs. Null if the nodes do not host the
  // type Cell of cells.h with this pointer; the faults of actors then do nothing.
  std::shared_ptr<PlantedBug> planted = nullptr;
  SharedMap seen = nullptr;  // The newest map ever seen. The node that had it may be dead.

  // Returns the nodes whose process lives and is not leaving, in the order of cluster.names().
  std::vector<std::string> Living() const;
  // Returns one of `names` at random, or "" if `names` is empty.
  std::string OneOf(const std::vector<std::string>& names);
  // Returns a random living node that may be killed, or an empty string. `disk` says whether the
  // node also loses its disk.
  std::string Victim(SimDiskAfter disk);
  bool MayLose(const std::string& name, SimDiskAfter disk);
  // Returns true if all nodes may end at once, because every disk keeps its data.
  bool MayLoseAll();
  void NoteLoss(const std::string& name, SimDiskAfter disk);  // Call it before the node ends.
  // Returns true if the node's disk was set back, and its replicas may still lack changes.
  bool IsSetBack(const std::string& name);
  void Kill(const std::string& name, SimDiskAfter disk);
  void Leave(const std::string& name);
  void Stop(const std::string& name);  // Like Leave(), but a node with a disk will be back.
  void PowerOff(const std::string& name, SimDiskAfter disk);
  // Starts a node that is down, even if its disk is damaged. A damaged disk is erased first, as an
  // operator would do. If the disk cannot be read, the node stays down until DiskIsBack().
  void Start(const std::string& name);
  void DiskIsBack(const std::string& name);
  absl::Duration Within(absl::Duration most);
  SharedMap Map();  // The newest map ever seen, or null.

 private:
  bool HasJoined(const std::string& name, const ClusterState& map) const;
  bool KeepsDisk(const std::string& name, SimDiskAfter disk) const;
};

struct Nemesis {
  using End = std::function<void()>;  // Ends the fault. May be empty.
  std::string_view name;
  std::string_view what;
  End (*begin)(Arena& arena);
  double chance = 0.5;  // The probability that a run has this fault.
};
inline constexpr std::string_view kClocksJump = "wall-clock";

// Returns all kinds of faults, in a fixed order.
const std::vector<Nemesis>& AllNemeses();
const Nemesis* FindNemesis(std::string_view name);
// Chooses the faults for a run at random. Each kind has its own probability.
std::vector<const Nemesis*> DrawNemeses(Random& random);

// Begins random faults at random moments, a few at a time, and ends them again.
class Storm {
 public:
  Storm(Arena& arena, std::vector<const Nemesis*> nemeses)
      : arena_(arena), nemeses_(std::move(nemeses)) {}
  void Rage(absl::Duration duration);
  // Ends all faults. Then every node runs and has a sound disk, and every machine reaches every
  // other machine.
  void Heal();
  // For a report: returns the last 40 faults that were begun, with their times.
  const std::vector<std::string>& said() const { return said_; }

 private:
  struct Running {
    Nemesis::End end;
    absl::Time until;
  };
  void Begin(const Nemesis& nemesis);
  void EndThose(absl::Time until);

  Arena& arena_;
  std::vector<const Nemesis*> nemeses_;
  std::vector<Running> running_;
  std::vector<std::string> said_;
};

}  // namespace troupe::sim
