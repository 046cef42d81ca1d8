// Liveness: checks that calls are answered while a majority of the nodes can reach each other, and
// that `troupe status` tells the truth.
//
// A client that reaches every node calls an actor of each shard all the time. Liveness reports a
// problem when:
// - a shard answers no call for the time kSilence, although a majority of the nodes could do so:
//   these nodes had working disks and reached each other, and one of them had an in-sync copy
//   (and another one an electable copy, if the first was just read from its disk). When a fault
//   strikes a copy of the shard or a voter, the time kSilence begins anew. But after the time
//   kSilenceInAll without an answer, Liveness always reports a problem;
// - `troupe status` says that all is well during such an outage of a shard.
//
// The called actors have the type Cell, which Workload::Register() hosts.
//
// Threads: use a Liveness only on the cluster's thread, and destroy it before the cluster.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/sim/cluster.h"
#include "troupe/storm/workload.capnp.h"

namespace troupe::sim {

class Liveness {
 public:
  using Problem = std::function<void(const std::string& checker, const std::string& what)>;
  static constexpr absl::Duration kSilence = absl::Seconds(2);
  static constexpr absl::Duration kSilenceInAll = absl::Seconds(6);

  // Adds a client on its own machine to the cluster. The nodes must already have a cluster map.
  Liveness(Cluster& cluster, Problem problem);
  ~Liveness() noexcept(false);

  void Start();
  // Makes the checks. Call this after every simulated event, or at least regularly.
  void Step();
  // Begins no more calls, and reports the outages that still last.
  void Stop();
  bool idle() const { return open_ == 0; }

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
  bool Sound(const std::string& node);
  bool Reach(const std::string& from, const std::string& to);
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
  Problem problem_;
  std::unique_ptr<Client> client_;
  std::map<ShardId, Shard> shards_;
  // The time since which the two nodes of each pair have reached each other. The names in a pair
  // are sorted.
  std::map<std::pair<std::string, std::string>, absl::Time> together_;
  std::map<std::pair<std::string, std::string>, Way> ways_;
  std::vector<std::string> story_;            // The last changes of nodes and links.
  std::map<std::string, absl::Time> struck_;  // When a fault last struck each node.
  absl::Time next_look_;
  size_t open_ = 0;
  bool asking_ = false;
  bool stopped_ = false;
  struct Errors final : kj::TaskSet::ErrorHandler {
    explicit Errors(Liveness& l) : liveness(l) {}
    void taskFailed(kj::Exception&& exception) override;
    Liveness& liveness;
  } errors_{*this};
  kj::TaskSet tasks_;
};

}  // namespace troupe::sim
