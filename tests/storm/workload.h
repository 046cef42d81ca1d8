// Workload: clients that call actors while faults happen, and check that nothing is lost, doubled,
// stale or out of order.
//
// There are counters with one writer each and several readers, registers with several writers,
// calls from actor to actor, and bursts of calls by one caller. A call that gets no answer before
// its deadline has an unknown outcome: it may take effect once, at any time after it was made, or
// never. Every answer must agree with all earlier answers. Two of the clients have long deadlines,
// one has short ones.
//
// Threads: use a Workload only on the cluster's thread, and destroy it before the cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/random.h"
#include "troupe/sim/cluster.h"
#include "troupe/storm/history.h"
#include "troupe/storm/nemesis.h"
#include "troupe/storm/workload.capnp.h"

namespace troupe::sim {

struct WorkloadOptions {
  int counters = 5;
  int registers = 3;
  int pairs = 3;
  absl::Duration pause = absl::Milliseconds(60);  // Average pause between two calls of one loop.
};

class Workload {
 public:
  // Adds the workload's clients to the cluster. Reports each problem to `problem`.
  Workload(Cluster& cluster, Random random, WorkloadOptions options,
           std::function<void(std::string)> problem);
  ~Workload() noexcept(false);

  static void Register(Registry& registry, std::shared_ptr<PlantedBug> planted = nullptr);

  void Start();
  // Ends all loops: no more calls begin.
  void Stop() { stopped_ = true; }
  bool idle() const { return open_.empty() && loops_ == 0; }
  // Checks that the actors' state agrees with the answers. Call this after all faults have ended,
  // when idle() is true.
  void Check();
  // Tells the workload that these shards have lost their state and started again, empty. Earlier
  // answers of actors in these shards are no longer checked. The history of calls records these
  // actors under new names from now on, as if they were new actors. Call this when idle() is true.
  void Forget(const std::set<ShardId>& shards);

  static const std::vector<std::string>& client_names();
  const History& history() const { return history_; }
  uint64_t answered() const { return answered_; }
  uint64_t unknown() const { return unknown_; }
  // Describes at most 20 open calls, one per line, with the time since which each call waits.
  std::string DescribeOpen();

 private:
  struct Counter {
    uint64_t life = 0;  // How often the counter has lost its state and started again.
    uint64_t asked = 0;
    uint64_t newest = 0;  // The highest value in any answer.
    uint64_t done = 0;    // Number of answered calls that add to the counter.
  };
  struct Open {
    std::string client, object, call;
    absl::Time since;
    History::Number number;
  };
  using Done = std::function<void(const uint64_t* value)>;  // `value` is null if the call failed.

  Cell::Client Get(const std::string& client, const std::string& key);
  void Call(const std::string& client, const std::string& key, const std::string& call,
            uint64_t argument, Done done);
  kj::Promise<uint64_t> Send(const std::string& client, const std::string& key,
                             const std::string& call, uint64_t argument);
  void Returned(uint64_t id, uint64_t value, const Done& done);
  void Failed(uint64_t id, const kj::Exception& exception, const Done& done);
  void Later(const std::string& client, std::function<void()> next);

  void CountLoop(const std::string& client, const std::string& key);
  void ReadLoop(const std::string& key);
  void RegisterLoop(const std::string& client, const std::string& key);
  void PairLoop(int pair);
  void BurstLoop(const std::string& client, const std::string& key);
  void CheckCounter(const std::string& key, const Counter& counter);
  uint64_t Read(const std::string& key);

  Cluster& cluster_;
  Random random_;
  WorkloadOptions options_;
  std::function<void(std::string)> problem_;
  History history_;
  std::map<std::string, Counter> counters_;  // What is known about each counter, by key.
  std::map<uint64_t, Open> open_;
  uint64_t next_call_ = 1;
  uint64_t next_value_ = 1;  // The next value to write to a register. No value is written twice.
  size_t loops_ = 0;
  std::map<std::string, uint64_t> lives_;  // How often each actor has lost its state, by key.
  bool stopped_ = false;
  uint64_t answered_ = 0;
  uint64_t unknown_ = 0;
  struct Errors final : kj::TaskSet::ErrorHandler {
    explicit Errors(Workload& w) : workload(w) {}
    void taskFailed(kj::Exception&& exception) override;
    Workload& workload;
  } errors_{*this};
  kj::TaskSet tasks_;
};

}  // namespace troupe::sim
