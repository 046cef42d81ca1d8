// Tests of the bank sample while nodes and clients die: each transfer happens completely or not at
// all, and the total amount of money stays the same.
#include <gtest/gtest.h>

#include <vector>

#include "account.h"
#include "exported_actors.h"
#include "seeds.h"
#include "transfers.h"
#include "troupe/sim/cluster.h"

namespace troupe {
namespace {

class BankTest : public Transfers<Account> {
 protected:
  BankTest() { registry_.Host<AccountActor>(); }
};

TEST_P(BankTest, TransfersAreWholeThoughNodesAndTheAskingClientDie) {
  sim::Cluster cluster({.seed = GetParam()}, registry_);
  auto& teller = cluster.AddClient("teller");
  ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  TransferThroughKills(cluster);
  if (HasFatalFailure()) return;
  EXPECT_EQ(ReadWhenDone(cluster, teller), kAccounts * kMoney) << "seed " << GetParam();
}

// If a transfer ends with an error, the caller does not know whether the money has moved. But the
// total must still be the same.
TEST_P(BankTest, MoneyIsConservedThroughAStorm) {
  sim::Cluster cluster({.seed = GetParam()}, registry_);
  auto& teller = cluster.AddClient("teller");
  ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  TransferThroughAStorm(cluster);
  if (HasFatalFailure()) return;
  EXPECT_EQ(ReadWhenDone(cluster, teller), kAccounts * kMoney) << "seed " << GetParam();
}

TEST_P(BankTest, ABackupDuringTransfersAndKillsHasAllTheMoney) {
  std::vector<ExportedActors> backups;
  {
    sim::Cluster cluster({.seed = GetParam()}, registry_);
    auto& teller = cluster.AddClient("teller");
    ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
    Fund(cluster, teller);
    Random random(GetParam());
    auto& operating = cluster.AddClient("operator");
    cluster.Await(operating.Connected(absl::Seconds(5)));
    for (int round = 0; round < 3; ++round) {
      kj::TaskSet asked(errors_);
      for (int i = 0; i < 30; ++i) asked.add(Transfer(teller, random));
      cluster.Run(absl::Milliseconds(static_cast<int64_t>(random.Below(10))));
      ExportedActors& accounts = backups.emplace_back();
      auto made = accounts.Take(operating).AsPromise().eagerlyEvaluate(nullptr);
      const std::string victim = cluster.names()[random.Below(3)];
      if (round > 0) {
        cluster.Run(absl::Milliseconds(static_cast<int64_t>(random.Below(20))));
        cluster.Kill(victim);
      }
      for (int i = 0; i < 30; ++i) asked.add(Transfer(teller, random));
      cluster.Await(kj::mv(made));
      if (round > 0) cluster.Restart(victim);
      ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
    }
  }
  for (const ExportedActors& backup : backups) {
    // With the same seed, it would have the same id, and so be the backup's own cluster.
    sim::Cluster another({.seed = GetParam() + 1000, .config = {.shards = 5}}, registry_);
    auto& client = another.AddClient("restorer");
    ASSERT_TRUE(another.AwaitStable()) << another.Describe();
    backup.PutInto(another, client);
    EXPECT_EQ(ReadWhenDone(another, client), kAccounts * kMoney) << "seed " << GetParam();
  }
}

// TROUPE_SEEDS=1..500 runs more seeds. Seed 737 once found a bug: gossip declared a live voter
// dead, and the voter refuted this while the coordinator was still checking the report. The
// coordinator then counted the voter as dead forever, and made no more changes to the cluster map.
INSTANTIATE_TEST_SUITE_P(Found, BankTest, ::testing::Values(uint64_t{737}));

INSTANTIATE_TEST_SUITE_P(Seeds, BankTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(5, 20))));

}  // namespace
}  // namespace troupe
