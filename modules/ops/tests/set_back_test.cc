// A disk that is set back to an earlier state loses no answered call (docs/protocol.md P3.27,
// P3.34).
#include <algorithm>

#include "cluster_fixture.h"
#include "exported_actors.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/ops/status/findings.h"
#include "troupe/ops/status/status_report.h"
#include "vault.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class SetBackTest : public ClusterFixture {
 protected:
  static constexpr int kVaults = 24;
  SetBackTest() { registry_.Host<VaultActor>({.durable = true}); }

  Vault::Ref At(int i) { return client_->Get<Vault>(std::to_string(i)); }
  void DepositEverywhere() {
    ++balance_;
    for (int i = 0; i < kVaults; ++i) EXPECT_EQ(cluster_->Await(At(i).Deposit(1)), balance_);
  }
  // Remembers the disk of `name`, and then makes changes that the remembered disk lacks.
  void RememberAndGoOn(const std::string& name) {
    DepositEverywhere();
    earlier_.CopyFrom(cluster_->world().disk(name));
    for (int round = 0; round < 1 + static_cast<int>(GetParam() % 3); ++round) DepositEverywhere();
  }
  void PowerOffAll() {
    for (const auto& name : cluster_->names()) {
      if (cluster_->has(name)) cluster_->PowerOff(name, SimDiskAfter::kKeep);
    }
  }
  void SetBack(const std::string& name, SimDiskPart part = SimDiskPart::kAll) {
    cluster_->world().disk(name).SetBack(earlier_, part);
  }
  // Checks the balances with each node missing in turn, so that every replica has been a primary.
  void ExpectNothingLost() {
    for (const auto& name : std::vector(cluster_->names())) {
      ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
      DepositEverywhere();
      cluster_->Kill(name, SimDiskAfter::kKeep);
      for (int i = 0; i < kVaults; ++i) EXPECT_EQ(cluster_->Await(At(i).Balance()), balance_);
      cluster_->Restart(name);
    }
  }

  SimDisk earlier_{"earlier", Random(1)};
  uint64_t balance_ = 0;
};

TEST_P(SetBackTest, LosesNothingInWhicheverOrderTheNodesReturn) {
  std::vector<std::string> order = {"a", "b", "c"};
  do {
    cluster_ = nullptr;
    balance_ = 0;
    Start({"a", "b", "c"});
    const std::string name = cluster_->names()[GetParam() % 3];
    RememberAndGoOn(name);
    PowerOffAll();
    SetBack(name);
    for (const auto& next : order) {
      cluster_->Restart(next);
      cluster_->Run(absl::Seconds(GetParam() % 2 == 0 ? 0 : 5));
    }
    ExpectNothingLost();
  } while (!HasFailure() && std::ranges::next_permutation(order).found);
}

TEST_P(SetBackTest, LosesNothingIfTheNodeIsBackBeforeAnyoneNotices) {
  Start({"a", "b", "c"});
  RememberAndGoOn("a");
  cluster_->PowerOff("a", SimDiskAfter::kKeep);
  SetBack("a");
  cluster_->Restart("a");
  ExpectNothingLost();
}

// The older disk has older votes and an older map, or is from an earlier run of the node.
TEST_P(SetBackTest, LosesNothingIfTheMapHasChangedSince) {
  for (const auto part : {SimDiskPart::kRecordStore, SimDiskPart::kDirectory, SimDiskPart::kAll}) {
    cluster_ = nullptr;
    balance_ = 0;
    Start({"a", "b", "c"});
    RememberAndGoOn("a");
    const std::string restarted = GetParam() % 2 == 0 ? "a" : "b";
    cluster_->Kill(restarted, SimDiskAfter::kKeep);
    cluster_->Restart(restarted);
    cluster_->Run(absl::Seconds(5));
    DepositEverywhere();
    PowerOffAll();
    SetBack("a", part);
    for (const char* name : {"a", "c", "b"}) {
      cluster_->Restart(name);
      cluster_->Run(absl::Seconds(GetParam() % 3 * 2));
    }
    ExpectNothingLost();
  }
}

// Only a and b have the last changes. Node a returns without them, and c gives it a majority.
TEST_P(SetBackTest, WaitsForTheOnlyOtherReplicaThatWasInSync) {
  Start({"a", "b", "c"});
  cluster_->Kill("c", SimDiskAfter::kKeep);
  cluster_->Run(absl::Seconds(3));
  RememberAndGoOn("a");
  PowerOffAll();
  SetBack("a");
  cluster_->Restart("a");
  cluster_->Restart("c");
  cluster_->Run(absl::Seconds(10));
  EXPECT_THAT(ErrorOf(At(0).Balance().AsPromise().ignoreResult()),
              HasSubstr("was read from a disk, and waits to be compared with another replica"));
  const auto findings = FindingsOf(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))));
  EXPECT_THAT(findings,
              testing::Contains(testing::AllOf(
                  testing::Field(&Finding::grade, Grade::kBad),
                  testing::Field(&Finding::text, HasSubstr("another replica: start b,")))));
  for (const Finding& finding : findings) {
    EXPECT_THAT(finding.text, testing::Not(HasSubstr("all actors are served")));
  }
  cluster_->Restart("b");
  ExpectNothingLost();
}

TEST_P(SetBackTest, WaitsNoLongerForANodeThatReturnsWithoutItsDisk) {
  Start({"a", "b", "c"});
  cluster_->Kill("c", SimDiskAfter::kKeep);
  cluster_->Run(absl::Seconds(3));
  DepositEverywhere();
  PowerOffAll();
  cluster_->Restart("a");
  cluster_->Restart("c");
  cluster_->Run(absl::Seconds(10));
  cluster_->world().disk("b").Erase();
  cluster_->Restart("b");
  ExpectNothingLost();
}

INSTANTIATE_TEST_SUITE_P(Seeds, SetBackTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(4, 6))));

// ---- Old disks form a majority, and go on without the node b, which has newer calls.

class ForkTest : public SetBackTest {
 protected:
  static constexpr int kForked = kVaults / 2;  // The newer history changes only so many vaults.
  using Names = std::vector<std::string>;

  void Deposit(int vaults, uint64_t amount) {
    for (int i = 0; i < vaults; ++i) cluster_->Await(At(i).Deposit(amount));
  }
  // A client with the map of the newer history ignores that of the old disks, until b is back.
  void DepositAsNewClient(uint64_t amount) {
    Client& other = cluster_->AddClient("other");
    for (int i = 0; i < kVaults; ++i)
      cluster_->Await(other.Get<Vault>(std::to_string(i)).Deposit(amount));
  }
  void Run(const Names& names) {
    PowerOffAll();
    for (const auto& name : names) cluster_->Restart(name);
    cluster_->Run(absl::Seconds(10));
  }
  // Leaves a and c running. Each vault has had 1, then perhaps 100 on a and b, and 10 on a and c.
  void GoOnFromOldDisks(sim::ClusterOptions options, int restarts) {
    Start({"a", "b", "c"}, std::move(options));
    Deposit(kVaults, 1);
    // Large vaults are only on the disks after a restart.
    for (int i = 0; i < kVaults && GetParam() % 2 == 0; ++i) cluster_->Await(At(i).Fill(100'000));
    cluster_->Run(absl::Seconds(2));
    earlier_.CopyFrom(cluster_->world().disk("a"));
    cluster_->Kill("c", SimDiskAfter::kKeep);
    for (int i = 0; i < restarts; ++i) Run({"a", "b"});
    Deposit(kForked, 100);
    cluster_->Run(absl::Seconds(2));
    PowerOffAll();
    SetBack("a");
    Run({"a", "c"});
    DepositAsNewClient(10);
  }
  void GoOnFromOldDisks() { GoOnFromOldDisks(Options(), static_cast<int>(GetParam() % 3 * 2)); }

  StatusReport Status() { return cluster_->Await(AskForStatus(*client_, absl::Seconds(1))); }
  bool IsForked(int vault) {
    const SharedMap map = cluster_->node("a").membership().map();
    return !map->shards[ShardOf(At(vault).id(), *map)].forked.empty();
  }
  void ExpectForked(const std::string& nodes = "b") {
    cluster_->Run(absl::Seconds(15));
    for (int i = 0; i < kForked; ++i) ASSERT_TRUE(IsForked(i)) << i << cluster_->Describe();
    const StatusReport report = Status();
    EXPECT_EQ(report.nodes_up, report.nodes.size());
    EXPECT_THAT(Summary(report), HasSubstr("which lack answered calls that are on " + nodes));
    EXPECT_EQ(cluster_->Await(At(0).Balance()), 11u);
    EXPECT_THAT(ErrorOf(At(0).Deposit(1000).AsPromise().ignoreResult()), HasSubstr("is forked"));
  }
  std::string Ask(OperatorRequest::Kind kind, const std::string& node) {
    auto reply = AskNode(ClientAccess(*client_).host(), cluster_->AddressOf("a"), "troupe",
                         {kind, {}, node}, absl::Seconds(20));
    return std::string(cluster_->Await(kj::mv(reply)).status.message());
  }
  // Resolves the fork, and checks the balances with each node missing in turn.
  void Keep(const std::string& node) {
    std::vector<uint64_t> expected(kVaults, 11);
    for (int i = 0; i < kVaults; ++i) {
      if (!node.empty() && IsForked(i)) expected[i] = i < kForked ? 101 : 1;
    }
    ASSERT_EQ(Ask(OperatorRequest::Kind::kResolveFork, node), "");
    for (const auto& name : std::vector(cluster_->names())) {
      ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
      cluster_->Kill(name, SimDiskAfter::kKeep);
      for (int i = 0; i < kVaults; ++i)
        EXPECT_EQ(cluster_->Await(At(i).Deposit(1)), ++expected[i]) << i << " without " << name;
      cluster_->Restart(name);
    }
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    EXPECT_TRUE(Status().forked_shards.empty());
  }
};

TEST_P(ForkTest, GoesOnWithTheHistoryThatHasReturned) {
  GoOnFromOldDisks();
  cluster_->Restart("b");
  ExpectForked();
  EXPECT_THAT(Ask(OperatorRequest::Kind::kResolveFork, "c"), HasSubstr("no node c has a forked"));
  Keep("b");
}

TEST_P(ForkTest, GoesOnWithTheCurrentHistory) {
  GoOnFromOldDisks();
  cluster_->Restart("b");
  ExpectForked();
  Keep("");
  EXPECT_THAT(Ask(OperatorRequest::Kind::kResolveFork, ""), HasSubstr("no shard is forked"));
}

TEST_P(ForkTest, ThatIsOverwrittenIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kForkOverwritten);
  GoOnFromOldDisks();
  cluster_->Restart("b");
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(cluster_->Await(At(0).Deposit(0)), 11u) << "the deposit of 100 is lost in silence";
}

TEST_P(ForkTest, StopsOnlyTheShardsInWhichTheReturningNodeHasMoreCalls) {
  auto options = Options();
  options.config.shards = 64;
  GoOnFromOldDisks(options, 1);
  cluster_->Restart("b");
  ExpectForked();
  EXPECT_LE(Status().forked_shards.size(), size_t{kForked});
  int served = 0;
  for (int i = kForked; i < kVaults; ++i)
    served += !IsForked(i) && cluster_->Await(At(i).Deposit(1)) == 12;
  EXPECT_GT(served, 0);
}

TEST_P(ForkTest, IsFoundIfAllNodesStartAtOnce) {
  GoOnFromOldDisks();
  Run({"a", "c"});
  Run({"b", "a", "c"});
  ExpectForked();
  Keep("b");
}

TEST_P(ForkTest, KeepsBothHistoriesThroughRestartsAndTime) {
  auto options = Options();
  options.node.membership.forget_after = options.rebuild_after = absl::Seconds(20);
  GoOnFromOldDisks(options, 1);
  cluster_->Restart("b");
  ExpectForked();
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  cluster_->Kill("b", SimDiskAfter::kKeep);
  cluster_->Add("d");
  cluster_->Run(absl::Seconds(60));
  EXPECT_THAT(Ask(OperatorRequest::Kind::kRemoveNode, "b"), HasSubstr("that forked shards lack"));
  EXPECT_THAT(Ask(OperatorRequest::Kind::kResolveFork, "b"), HasSubstr("start it first"));
  Run({"a", "b", "c", "d"});
  ExpectForked();
  Keep("b");
}

TEST_P(ForkTest, IsFoundAfterAnotherNodeHasGotTheReplicas) {
  GoOnFromOldDisks();
  cluster_->Add("d");
  cluster_->Run(absl::Seconds(30));
  const SharedMap map = cluster_->node("a").membership().map();
  ASSERT_EQ(map->shards[ShardOf(At(0).id(), *map)].isr.size(), 3u);
  cluster_->Restart("b");
  ExpectForked();
  Keep("b");
}

// The epochs and joins of the newer history then look like the latest.
TEST_P(ForkTest, IsFoundIfTheClockOfTheReturningNodeWasAhead) {
  Start({"a", "b", "c"});
  Deposit(kVaults, 1);
  earlier_.CopyFrom(cluster_->world().disk("a"));
  cluster_->Kill("c", SimDiskAfter::kKeep);
  cluster_->world().SetWallClock("b", absl::Hours(24));
  Run({"a", "b"});
  Deposit(kForked, 100);
  PowerOffAll();
  SetBack("a");
  cluster_->world().SetWallClock("b", absl::ZeroDuration());
  Run({"a", "c"});
  Deposit(kVaults, 10);
  cluster_->Restart("b");
  ExpectForked();
  Keep(GetParam() % 2 == 0 ? "b" : "");
}

// Neither the cluster map nor the epochs differ, so only the replicas can tell.
TEST_P(ForkTest, IsFoundIfTwoDisksAreSetBackWithinOneEpoch) {
  Start({"a", "b", "c"});
  Deposit(kVaults, 1);
  cluster_->Run(absl::Seconds(2));
  SimDisk of_c{"of c", Random(2)};
  earlier_.CopyFrom(cluster_->world().disk("a"));
  of_c.CopyFrom(cluster_->world().disk("c"));
  Deposit(kForked, 100);
  cluster_->Run(absl::Seconds(2));
  PowerOffAll();
  SetBack("a");
  cluster_->world().disk("c").SetBack(of_c, SimDiskPart::kAll);
  Run({"a", "c"});
  Deposit(kVaults, 10);
  cluster_->Restart("b");
  ExpectForked();
  Keep("b");
}

TEST_P(ForkTest, IsFoundIfTheNewerNodeWasOnlyCutOff) {
  Start({"a", "b", "c"});
  Deposit(kVaults, 1);
  earlier_.CopyFrom(cluster_->world().disk("a"));
  cluster_->Kill("c", SimDiskAfter::kKeep);
  Run({"a", "b"});
  Deposit(kForked, 100);
  cluster_->Run(absl::Seconds(2));
  cluster_->PowerOff("a", SimDiskAfter::kKeep);
  cluster_->Isolate("b");
  SetBack("a");
  for (const char* name : {"a", "c"}) cluster_->Restart(name);
  cluster_->Run(absl::Seconds(15));
  DepositAsNewClient(10);
  cluster_->Heal();
  ExpectForked();
  Keep("b");
}

// The nodes c, d and e go on from old disks.
TEST_P(ForkTest, OfFiveNodesIsResolvedByOneRequest) {
  auto options = Options();
  options.config.replicas = 5;
  Start({"a", "b", "c", "d", "e"}, options);
  Deposit(kVaults, 1);
  earlier_.CopyFrom(cluster_->world().disk("c"));
  for (const char* name : {"d", "e"}) cluster_->Kill(name, SimDiskAfter::kKeep);
  Run({"a", "b", "c"});
  Deposit(kForked, 100);
  cluster_->Run(absl::Seconds(2));
  PowerOffAll();
  SetBack("c");
  Run({"c", "d", "e"});
  DepositAsNewClient(10);
  for (const char* name : {"a", "b"}) cluster_->Restart(name);
  ExpectForked("a and b");
  Keep("b,a");
}

INSTANTIATE_TEST_SUITE_P(Seeds, ForkTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(3, 12))));

}  // namespace
}  // namespace troupe
