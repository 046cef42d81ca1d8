// Cells: clients that call actors while faults happen, and check that nothing is lost, doubled,
// stale or out of order.
//
// There are counters with one writer each and several readers, registers with several writers,
// calls from actor to actor, and bursts of calls by one caller. A call that gets no answer before
// its deadline has an unknown outcome: it may take effect once, at any time after it was made, or
// never. Every answer must agree with all earlier answers. Two of the clients have long deadlines,
// one has short ones.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "troupe/storm/workload.capnp.h"
#include "troupe/storm/workload.h"

namespace troupe::sim {

class Cells final : public Workload {
 public:
  Cells(Testbed& bed, Random random);

  // `planted`: see Arena::planted.
  static void Register(Registry& registry,
                       std::shared_ptr<std::function<kj::Promise<void>()>> planted = nullptr);

  void Start() override;
  void Check() override;
  // Tells the workload that these shards have lost their state and started again, empty. Earlier
  // answers of actors in these shards are no longer checked. The history of calls records these
  // actors under new names from now on, as if they were new actors. Call this when idle() is true.
  void Forget(const std::set<ShardId>& shards);

  static const std::vector<std::string>& client_names();
  uint64_t unknown() const { return unknown_; }
  // Describes at most 20 open calls, one per line, with the time since which each call waits.
  std::string DescribeOpen() override;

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
  };
  using Done = std::function<void(const uint64_t* value)>;  // `value` is null if the call failed.

  std::optional<Model> ModelOf(const std::string& key) const override;
  void Call(const std::string& client, const std::string& key, const std::string& call,
            uint64_t argument, Done done);
  kj::Promise<uint64_t> Send(const std::string& client, const std::string& key,
                             const std::string& call, uint64_t argument);
  void Returned(History::Number number, uint64_t value, const Done& done);
  void Failed(History::Number number, const kj::Exception& exception, const Done& done);
  void Later(const std::string& client, std::function<void()> next);

  void CountLoop(const std::string& client, const std::string& key);
  void ReadLoop(const std::string& key);
  void RegisterLoop(const std::string& client, const std::string& key);
  void PairLoop(int pair);
  void BurstLoop(const std::string& client, const std::string& key);
  uint64_t Read(const std::string& key);

  std::map<std::string, Counter> counters_;  // What is known about each counter, by key.
  std::map<History::Number, Open> calls_;
  uint64_t next_value_ = 1;  // The next value to write to a register. No value is written twice.
  std::map<std::string, uint64_t> lives_;  // How often each actor has lost its state, by key.
  uint64_t unknown_ = 0;
};

}  // namespace troupe::sim
