// Tests of transfers that actors finish in Resume(), while nodes and clients die. Each transfer
// happens completely or not at all, and the total amount of money stays the same.
#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "courier.h"
#include "seeds.h"
#include "transfers.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/cluster.h"

namespace troupe {
namespace {

class ResumeTest : public Transfers<Courier> {
 protected:
  ResumeTest() { registry_.Host<CourierActor>(); }

  struct Sums {
    uint64_t balance = 0;
    uint64_t pending = 0;
  };
  Sums Read(sim::Cluster& cluster, Client& client) {
    Sums sums;
    for (int i = 0; i < kAccounts; ++i) {
      auto account = At(client, static_cast<uint64_t>(i));
      const auto reply = cluster.Await(account.Balance());
      sums.balance += reply.balance;
      sums.pending += reply.pending;
    }
    return sums;
  }
  // Reads the accounts until two readings agree. Accounts are read one after another, so a single
  // reading may mix different moments.
  Sums ReadWhenDone(sim::Cluster& cluster, Client& client) {
    Sums before, sums = Read(cluster, client);
    for (int i = 0; i < 300; ++i) {
      cluster.Run(absl::Milliseconds(200));
      before = std::exchange(sums, Read(cluster, client));
      if (sums.pending + before.pending == 0 && sums.balance == before.balance) break;
    }
    return sums;
  }
};

TEST_P(ResumeTest, TransfersAreWholeThoughNodesAndTheAskingClientDie) {
  sim::Cluster cluster({.seed = GetParam()}, registry_);
  auto& teller = cluster.AddClient("teller");
  ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  TransferThroughKills(cluster);
  if (HasFatalFailure()) return;
  const Sums sums = ReadWhenDone(cluster, teller);
  EXPECT_EQ(sums.pending, 0u) << "seed " << GetParam();
  EXPECT_EQ(sums.balance, kAccounts * kMoney) << "seed " << GetParam();
}

// Each payer numbers its transfers from 1 on. So two payers may pay the same amount to the same
// payee under the same number at the same time. The payee must not mistake the second payer's call
// for a repetition of the first payer's call.
TEST_P(ResumeTest, PayersWhoUseTheSameNumberAreAllHeard) {
  sim::Cluster cluster({.seed = GetParam()}, registry_);
  auto& teller = cluster.AddClient("teller");
  ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  std::vector<kj::Promise<void>> asked;
  for (uint64_t i = 1; i < kAccounts; ++i) {
    auto payer = At(teller, i);
    asked.push_back(payer.Deposit(13).AsPromise().ignoreResult());
    asked.push_back(payer.Transfer(At(teller, 0), 13).AsPromise().ignoreResult());
  }
  for (auto& promise : asked) cluster.Await(kj::mv(promise));
  const Sums sums = ReadWhenDone(cluster, teller);
  EXPECT_EQ(sums.pending, 0u);
  EXPECT_EQ(sums.balance, (kAccounts - 1) * 13u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ResumeTest, ::testing::ValuesIn(SeedsOr(1, 10)));

}  // namespace
}  // namespace troupe
