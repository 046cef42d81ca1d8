// Liveness: checks that calls are answered while a majority of the nodes can reach each other, and
// that `troupe status` tells the truth.
//
// A client that reaches every node calls an actor of each shard all the time. Liveness reports a
// problem when:
// - a shard answers no call for the time kSilence, although a majority of the nodes could do so:
//   these nodes had working disks and reached each other, and one of them had an in-sync replica
//   (and another one an electable replica, if the first was just read from its disk). Where faults
//   overlap, the limit is kSilenceInOverlap instead. When a fault strikes a replica of the shard or
//   a voter, the time begins again. But after the time kSilenceInAll without an answer, Liveness
//   always reports a problem;
// - `troupe status` says that all is well during such an outage of a shard.
//
// The called actors have the type Cell, which Cells::Register() hosts. Liveness looks at links
// and disks, so it needs the simulator.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/storm/sim_testbed.h"
#include "troupe/storm/workload.capnp.h"
#include "troupe/storm/workload.h"

namespace troupe::sim {

// Resolves to what `troupe status` prints if it says that all is well, else to an empty text. The
// text is always empty unless the program links the storm of the modules.
kj::Promise<std::string> StatusIfAllIsWell(Client& client, absl::Duration limit);

class Liveness final : public Workload {
 public:
  static constexpr absl::Duration kSilence = absl::Seconds(2);
  static constexpr absl::Duration kSilenceInOverlap = absl::Seconds(5);
  static constexpr absl::Duration kSilenceInAll = absl::Seconds(6);
  // A fault overlaps with one that has struck at most this long before. For so long, nodes remember
  // a fault: they give a peer that was slow more time, and readmit one that was marked down later.
  static constexpr absl::Duration kOverlap = absl::Minutes(1);

  // Adds a client on its own machine to the cluster. The nodes must already have a cluster map.
  explicit Liveness(SimTestbed& bed);

  void Start() override;
  // Makes the checks. Call this after every simulated event, or at least regularly.
  void Step();
  // Begins no more calls, and reports the outages that still last.
  void Stop() override;
  void Check() override {}

 private:
  struct Shard {
    std::string key;  // Key of the actor that Liveness calls in this shard.
    absl::Time answered;
    absl::Time hopeless;  // Last time when no majority of nodes could answer the shard's calls.
    std::string last_error;
    // The time since which the shard has answered no calls, although a majority of the nodes could
    // have answered them.
    absl::Time silent_since{};
    std::string outage{};              // During an outage: a text with the nodes that could answer.
    std::vector<std::string> story{};  // The last changes of the shard, for the report.
    bool exists = false;               // A call has created the actor.
  };
  struct Way {                                // The network path from one node to another.
    absl::Time cut = absl::InfiniteFuture();  // When the path was cut; infinite if it is not cut.
    absl::Time clear;                         // When messages pass again after the last fault.
    // True if the path carried messages at the last check.
    bool carries = true;
  };
  using Names = std::set<std::string>;

  void Call(ShardId shard);
  void OnAnswer(ShardId shard);
  void Again(ShardId shard);
  Names FaultsOf(const std::string& node);
  bool Reach(const std::string& from, const std::string& to);
  void NoteFault(const std::string& node, absl::Time now);
  void LookAtPairs(absl::Time now);
  bool TogetherSince(const std::string& a, const std::string& b, absl::Time since) const;
  std::vector<Names> Majorities(const ClusterState& map, absl::Time since) const;
  bool CanServe(const ShardEntry& shard, const ClusterState& map, const Names& majority);
  absl::Time LastStruck(const ShardEntry& shard, const ClusterState& map) const;
  std::string DescribeNodes();
  static std::string DescribeShard(const ShardEntry& shard, const ClusterState& map);
  void Tell(ShardId id, const Names& majority);
  void EndOutage(ShardId id, Shard& shard);
  void AskForTruth(ShardId shard);

  Cluster& cluster_;
  Client& client_;
  std::map<ShardId, Shard> shards_;
  // The time since which the two nodes of each pair have reached each other. The names in a pair
  // are sorted.
  std::map<std::pair<std::string, std::string>, absl::Time> together_;
  std::map<std::pair<std::string, std::string>, Way> ways_;
  std::vector<std::string> story_;            // The last changes of nodes and links.
  std::map<std::string, absl::Time> struck_;  // When a fault last struck each node.
  std::map<std::string, Names> faults_;       // Of each node, at the last look.
  absl::Time last_fault_ = absl::InfinitePast();
  bool overlap_ = false;  // Whether the last fault overlaps with the one before it.
  absl::Time next_look_;
  bool asking_ = false;
};

}  // namespace troupe::sim
