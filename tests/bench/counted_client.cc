// troupe-bench-counted-client ADDRESS,...: the client of the benchmark `instructions`.
//
// It reads one command from each line of its input, and prints 1 when it has carried it out:
//   WORK CALLERS COUNT   Makes COUNT operations, CALLERS at a time. WorkOf() has the kinds of WORK.
//                        All commands must name the same kind. The first one also calls each actor
//                        once, because an actor's first call costs more than its later ones.
//   check                Checks that each operation has taken effect once, and that no shard has
//                        changed its replicas.
// After an error, it prints the reason to its standard error, and exits with 1.
#include <iostream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "bench_cluster.h"
#include "kj/debug.h"
#include "order.troupe.h"
#include "run_jobs.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"

namespace {

using troupe::Task;

constexpr uint64_t kCountedActors = 2000;
constexpr uint64_t kUncountedCallers = 64;
constexpr uint64_t kCallsInTurn = 100;  // Of the work `in_shard`.
constexpr char kBoss[] = "boss";

enum class Work { kWrite, kDurable, kRead, kWorkflow, kTold, kAwaited, kInShard };

Work WorkOf(const std::string& word) {
  if (word == "write") return Work::kWrite;
  if (word == "durable") return Work::kDurable;
  if (word == "read") return Work::kRead;
  if (word == "workflow") return Work::kWorkflow;
  if (word == "told") return Work::kTold;
  if (word == "awaited") return Work::kAwaited;
  KJ_REQUIRE(word == "in_shard", "there is no such work", word);
  return Work::kInShard;
}

// Returns a number that rises whenever a shard gets another primary, or other in-sync replicas.
uint64_t ReplicaChanges(const troupe::Client& client) {
  uint64_t changes = 0;
  for (const auto& shard : troupe::ClientAccess(client).map()->shards)
    changes += shard.epoch + shard.isr_version;
  return changes;
}

class CountedClient {
 public:
  explicit CountedClient(std::vector<std::string> nodes)
      : nodes_(std::move(nodes)),
        machine_(troupe::UvMachine::Create({.node = "bench"}).value()),
        client_(ConnectToFullCluster(*machine_, nodes_)),
        replica_changes_(ReplicaChanges(*client_)) {
    // The keys are made now, so that making them is not counted.
    while (keys_.size() < kCountedActors)
      keys_.push_back(std::to_string(keys_.size()) + "/" + kBoss);
  }

  void Run(Work work, uint64_t callers, uint64_t count) {
    if (!std::exchange(work_, work)) CallEachActor();
    if (work != Work::kRead) expected_sum_ += count;
    if (work == Work::kTold || work == Work::kAwaited) {
      const Jobs jobs = {.kind = work == Work::kTold ? JobKind::RING : JobKind::RELAY,
                         .clerks = kCountedActors,
                         .calls = count / callers,
                         .width = callers};
      RunJobs(*client_, kBoss, jobs).Wait(machine_->wait_scope());
    } else if (work == Work::kInShard) {
      for (uint64_t done = 0; done < count; done += kCallsInTurn) {
        auto driver = client_->Get<Driver>("{one}");
        driver.Adds(client_->Get<Target>("{one}"), kCallsInTurn, 1).Wait(machine_->wait_scope());
      }
    } else {
      std::vector<Task<void>> loops;
      while (loops.size() < callers) loops.push_back(CallWhileLeft(count));
      for (auto& loop : loops) loop.Wait(machine_->wait_scope());
    }
  }

  void Check() {
    const uint64_t sum = SumOfActors();
    KJ_REQUIRE(sum == expected_sum_, "the sum of the actors is wrong", sum, expected_sum_);
    KJ_REQUIRE(ReplicaChanges(*ConnectToFullCluster(*machine_, nodes_)) == replica_changes_,
               "a shard has changed its replicas, so the counts include more than the calls");
  }

 private:
  void CallEachActor() {
    if (work_ == Work::kTold || work_ == Work::kAwaited || work_ == Work::kInShard) {
      SumOfActors();
    } else {
      Run(*work_, kUncountedCallers, kCountedActors);
    }
  }

  Task<void> CallWhileLeft(uint64_t& left) {
    while (left > 0) {
      --left;
      const std::string& key = keys_[next_++ % kCountedActors];
      if (work_ == Work::kWrite) {
        co_await client_->Get<Target>(key).Add(1);
      } else if (work_ == Work::kDurable) {
        co_await client_->Get<DurableClerk>(key).Add(1);
      } else if (work_ == Work::kRead) {
        co_await client_->Get<Target>(key).Look();
      } else {
        co_await client_->Get<Shop>(key).Sell(std::to_string(next_));
      }
    }
  }

  uint64_t SumOfActors() {
    uint64_t sum = 0, asked = 0;
    std::vector<Task<void>> loops;
    while (loops.size() < kUncountedCallers) loops.push_back(AddUp(asked, sum));
    for (auto& loop : loops) loop.Wait(machine_->wait_scope());
    return sum;
  }

  Task<void> AddUp(uint64_t& asked, uint64_t& sum) {
    while (asked < (work_ == Work::kInShard ? 1 : kCountedActors)) {
      const uint64_t count = co_await CountOf(keys_[asked++]);
      sum += count;
    }
  }

  // Adds 0 instead of reading where it can, because a read makes the shard renew leases.
  Task<uint64_t> CountOf(const std::string& key) {
    if (work_ == Work::kWrite || work_ == Work::kRead) return client_->Get<Target>(key).Add(0);
    if (work_ == Work::kDurable) return client_->Get<DurableClerk>(key).Add(0);
    if (work_ == Work::kWorkflow) return client_->Get<Shop>(key).Sold();
    if (work_ == Work::kInShard) return client_->Get<Target>("{one}").Add(0);
    if (work_ == Work::kTold) return client_->Get<Clerk>(key).Add(0);
    return CountOfRelay(key);
  }

  // A Clerk that relays has awaited one call of the Target with its own key for each of its calls.
  Task<uint64_t> CountOfRelay(std::string key) {
    const uint64_t told = co_await client_->Get<Clerk>(key).Add(0);
    const uint64_t awaited = co_await client_->Get<Target>(key).Add(0);
    KJ_REQUIRE(told == awaited, "an awaited call was lost or has run twice", told, awaited);
    co_return told;
  }

  const std::vector<std::string> nodes_;
  kj::Own<troupe::UvMachine> machine_;
  kj::Own<troupe::Client> client_;
  const uint64_t replica_changes_;
  std::vector<std::string> keys_;
  std::optional<Work> work_;
  uint64_t next_ = 0;
  uint64_t expected_sum_ = 0;
};

}  // namespace

int main(int argc, char** argv) try {
  KJ_REQUIRE(argc == 2, "expected the addresses of the nodes, with commas between them");
  CountedClient client(absl::StrSplit(argv[1], ','));
  for (std::string word; std::cin >> word; std::cout << 1 << std::endl) {
    if (word == "check") {
      client.Check();
    } else {
      uint64_t callers = 0, count = 0;
      std::cin >> callers >> count;
      client.Run(WorkOf(word), callers, count);
    }
  }
  return 0;
} catch (const kj::Exception& e) {
  std::cerr << "troupe-bench-counted-client: " << troupe::Words(e) << '\n';
  return 1;
}
