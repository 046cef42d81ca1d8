// Transfers: a fixture whose accounts pay each other while nodes and clients die. `Interface` has
// deposit() and transfer(), as in the bank sample.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "absl/strings/str_join.h"
#include "kj/async.h"
#include "troupe/sim/cluster.h"
#include "troupe/storm/nemesis.h"

namespace troupe {

inline constexpr int kAccounts = 6;
inline constexpr uint64_t kMoney = 1000;  // The money in each account at the beginning.

template <typename Interface>
class Transfers : public ::testing::TestWithParam<uint64_t> {
 protected:
  static std::string Name(uint64_t account) { return "account" + std::to_string(account); }
  static typename Interface::Ref At(Client& client, uint64_t account) {
    return client.Get<Interface>(Name(account));
  }

  void Fund(sim::Cluster& cluster, Client& client) {
    for (uint64_t i = 0; i < kAccounts; ++i) cluster.Await(At(client, i).Deposit(kMoney));
  }
  kj::Promise<void> Transfer(Client& client, Random& random) {
    const uint64_t from = random.Below(kAccounts);
    const auto to = At(client, (from + 1 + random.Below(kAccounts - 1)) % kAccounts);
    return At(client, from).Transfer(to, 1 + random.Below(20)).AsPromise().ignoreResult();
  }
  // Lets clients ask for transfers, while nodes and some of the clients die.
  void TransferThroughKills(sim::Cluster& cluster) {
    Random random(GetParam());
    Fund(cluster, cluster.client("teller"));
    for (int round = 0; round < 4; ++round) {
      const std::string name = "asker" + std::to_string(round);
      auto& asker = cluster.AddClient(name);
      {
        kj::TaskSet asked(errors_);
        for (int i = 0; i < 25; ++i) asked.add(Transfer(asker, random));
        cluster.Run(absl::Milliseconds(static_cast<int64_t>(random.Below(12))));
        const std::string victim = cluster.names()[random.Below(3)];
        cluster.Kill(victim);
        if (random.Chance(0.5)) cluster.RemoveClient(name);  // The client dies with open calls.
        cluster.Run(absl::Milliseconds(static_cast<int64_t>(random.Below(1500))));
        cluster.Restart(victim);
      }
      ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe() << "\nseed " << GetParam();
    }
  }

  // Makes one transfer after another while faults of all kinds come and go. Then calls `then`.
  void TransferThroughAStorm(
      sim::Cluster& cluster, const std::function<void(Random&)>& then = [](Random&) {}) {
    Fund(cluster, cluster.client("teller"));
    Random random(GetParam());
    auto& customer = cluster.AddClient("customer");
    bool open = true;
    std::function<kj::Promise<void>()> transfer = [&]() -> kj::Promise<void> {
      if (!open) return kj::READY_NOW;
      return Transfer(customer, random).catch_([](kj::Exception&&) {}).then([&] {
        return transfer();
      });
    };
    auto transfers = transfer().eagerlyEvaluate(nullptr);
    sim::Arena arena(cluster, random.Fork("faults"));
    sim::Storm storm(arena, sim::DrawNemeses(arena.random));
    storm.Rage(absl::Seconds(6));
    storm.Heal();
    auto await_stable = [&] {
      ASSERT_TRUE(cluster.AwaitStable(absl::Minutes(2))) << cluster.Describe() << "\n"
                                                         << absl::StrJoin(storm.said(), "\n");
    };
    await_stable();
    then(random);
    open = false;
    await_stable();
    cluster.Await(kj::mv(transfers));
  }

  uint64_t Read(sim::Cluster& cluster, Client& client) {
    uint64_t sum = 0;
    for (uint64_t i = 0; i < kAccounts; ++i) sum += cluster.Await(At(client, i).Balance());
    return sum;
  }
  // Returns the total money in all accounts. Waits until all transfers have arrived, and 5 s more,
  // to notice transfers that arrive twice.
  uint64_t ReadWhenDone(sim::Cluster& cluster, Client& client) {
    for (int i = 0; i < 300 && Read(cluster, client) != kAccounts * kMoney; ++i) {
      cluster.Run(absl::Milliseconds(200));
    }
    cluster.Run(absl::Seconds(5));
    return Read(cluster, client);
  }

  struct Errors final : kj::TaskSet::ErrorHandler {
    void taskFailed(kj::Exception&&) override {}
  } errors_;
  Registry registry_;
};

}  // namespace troupe
