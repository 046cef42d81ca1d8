// A disk that is set back to an earlier state loses no answered call (docs/protocol.md P3.27).
#include <algorithm>
#include <set>

#include "cluster_fixture.h"
#include "seeds.h"
#include "troupe/actors/replication/shard_replica.h"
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

// Nodes a and c cannot tell that a and b ever went on.
TEST_P(SetBackTest, SaysWhatIsLostIfTheOnlyWholeDiskComesTooLate) {
  Start({"a", "b", "c"});
  DepositEverywhere();
  earlier_.CopyFrom(cluster_->world().disk("a"));
  cluster_->Kill("c", SimDiskAfter::kKeep);
  DepositEverywhere();
  PowerOffAll();
  SetBack("a");
  cluster_->Restart("a");
  cluster_->Restart("c");
  cluster_->Run(absl::Seconds(10));
  cluster_->Restart("b");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  cluster_->Run(absl::Seconds(70));
  EXPECT_THAT(ToTable(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))), Paint::kPlain),
              HasSubstr("answered calls of"));
}

// Both histories make as many changes, so only their epochs can tell the versions apart.
TEST_P(SetBackTest, NoReplicaKeepsChangesThatTheOthersHaveLost) {
  Start({"a", "b", "c"});
  DepositEverywhere();
  earlier_.CopyFrom(cluster_->world().disk("a"));
  cluster_->Kill("c", SimDiskAfter::kKeep);
  const auto restart_and_deposit = [this](std::vector<std::string> names, uint64_t amount) {
    PowerOffAll();
    if (names[1] == "c") SetBack("a");
    for (const auto& name : names) cluster_->Restart(name);
    cluster_->Run(absl::Seconds(10));
    for (int i = 0; i < kVaults; ++i) cluster_->Await(At(i).Deposit(amount));
    cluster_->Run(absl::Seconds(2));
  };
  // The lost history may also have begun epochs by a clock that was wrong.
  if (GetParam() % 2 == 0) cluster_->world().SetWallClock("b", absl::Hours(24));
  restart_and_deposit({"a", "b"}, 100);
  cluster_->world().SetWallClock("b", absl::ZeroDuration());
  restart_and_deposit({"a", "c"}, 1);
  ++balance_;
  cluster_->Restart("b");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  for (int i = 0; i < kVaults; ++i) {
    std::set<std::string> states;
    for (const auto& name : cluster_->names()) {
      cluster_->node(name).ForEachReplica([&](const ShardReplica& replica) {
        if (const StoredActor* vault = replica.store().Find(At(i).id()))
          states.emplace(*vault->state);
      });
    }
    EXPECT_EQ(states.size(), 1u) << "the replicas of vault " << i << " differ";
  }
  ExpectNothingLost();
}

INSTANTIATE_TEST_SUITE_P(Seeds, SetBackTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(4, 6))));

}  // namespace
}  // namespace troupe
