// A node with a data directory that is told to end will be back (docs/protocol.md P2.13, P2.15).
#include "on_disk_fixture.h"
#include "seeds.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/removal.h"
#include "troupe/membership/service/operator_call.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class StopTest : public OnDiskFixture {
 protected:
  void Stop(const std::string& name, absl::Duration limit = absl::Seconds(20)) {
    cluster_->Stop(name, limit);
    ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(name); }, limit + absl::Seconds(1)))
        << cluster_->Describe();
  }
  // Returns for each shard the names of the nodes that have a replica, or are getting one.
  std::vector<std::set<std::string>> Holders() {
    const SharedMap map = cluster_->NewestMap();
    std::vector<std::set<std::string>> all;
    for (const ShardEntry& shard : map->shards) {
      auto& names = all.emplace_back();
      for (ReplicaId replica : Union(Union(shard.isr, shard.learners), shard.reserved))
        names.insert(map->FindBoot(replica)->name);
    }
    return all;
  }
  absl::Status Remove(const std::string& node, bool confirmed) {
    const OperatorRequest request{OperatorRequest::Kind::kRemoveNode, {}, node, confirmed};
    auto& host = cluster_->world().machine("client").control();
    auto reply = AskNode(host, cluster_->AddressOf("a"), "troupe", request, absl::Seconds(20));
    return cluster_->Await(kj::mv(reply)).status;
  }
};

TEST_P(StopTest, FailsNoCallAndLowersNeitherTheVotersNorTheReplicasThatAnAnswerNeeds) {
  StartOnDisk();
  Traffic traffic;
  DriveMany(traffic, 10);
  const absl::Time began = cluster_->world().Now();
  Stop("a");
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(2));
  EXPECT_EQ(EntryOf("a").state, NodeState::kDown);
  EXPECT_TRUE(EntryOf("a").will_return);
  StopAndCheck(traffic);
  cluster_->Run(absl::Minutes(20));
  EXPECT_EQ(EntryOf("a").state, NodeState::kDown);
  EXPECT_EQ(cluster_->NewestMap()->voters.size(), 3u);
  EXPECT_EQ(cluster_->NewestMap()->min_isr(0), 2u);
}

TEST_P(StopTest, TheStoppedNodeAndAnyOtherAreAMajority) {
  for (const char* dies : {"b", "c"}) {
    cluster_ = nullptr;
    StartOnDisk();
    AddToAll(1);
    Stop("a");
    AddToAll(2);
    cluster_->PowerOff(dies, SimDiskAfter::kErase);
    cluster_->Restart("a");
    AddToAll(3);
  }
}

TEST_P(StopTest, OfAllNodesAtOnceLetsAnyTwoStartAgain) {
  StartOnDisk();
  AddToAll(1);
  for (const auto& name : cluster_->names()) {
    cluster_->Stop(name);
    cluster_->Run(absl::Milliseconds(random_.Below(50)));
  }
  cluster_->Run(absl::Seconds(5));
  for (const auto& name : cluster_->names()) ASSERT_FALSE(cluster_->has(name)) << name;
  PowerOffAll();
  for (size_t i = 0; i < 2; ++i) cluster_->Restart(cluster_->names()[(GetParam() + i) % 3]);
  AddToAll(2);
}

TEST_P(StopTest, OfAllNodesOneAfterTheOtherLosesNothing) {
  StartOnDisk({"a", "b", "c", "d", "e"});
  AddToAll(1);
  for (const auto& name : cluster_->names()) Stop(name, absl::Seconds(5));
  PowerOffAll();
  RestartAll();
  AddToAll(2);
}

TEST_P(StopTest, EndsByItsLimitWithoutAMajority) {
  StartOnDisk();
  cluster_->Isolate("a");
  Stop("a", absl::Milliseconds(500));
  cluster_->Heal();
  AddToAll(1);
}

TEST_P(StopTest, HandsTheVoteToANodeThatRuns) {
  StartOnDisk({"a", "b", "c", "d"});
  const std::string voter = cluster_->NewestMap()->voters.front().node;
  Stop(voter);
  EXPECT_FALSE(Votes(*cluster_->NewestMap(), voter));
  EXPECT_EQ(cluster_->NewestMap()->voters.size(), 3u);
}

TEST_P(StopTest, ARestartOfEachOfFiveNodesMovesNoReplica) {
  StartOnDisk({"a", "b", "c", "d", "e"});
  Traffic traffic;
  DriveMany(traffic, 5);
  cluster_->Run(absl::Seconds(5));  // Until the replicas are balanced.
  const auto before = Holders();
  bool moved = false;
  cluster_->OnStep([&] { moved |= Holders() != before; }, absl::Milliseconds(10));
  for (const auto& name : cluster_->names()) {
    random_.Chance(0.5) ? Stop(name) : cluster_->PowerOff(name, SimDiskAfter::kKeep);
    cluster_->Run(absl::Seconds(random_.Below(15)));
    cluster_->Restart(name);
    AwaitStable();
  }
  cluster_->OnStep([] {});
  EXPECT_FALSE(moved);
  StopAndCheck(traffic);
}

TEST_P(StopTest, ReplicasAreRebuiltElsewhereWhenTheGraceEnds) {
  auto options = OnDisk();
  options.rebuild_after = absl::Seconds(30);
  Start({"a", "b", "c", "d"}, options);
  AddToAll(1);
  Stop("d");
  EXPECT_FALSE(cluster_->AwaitStable(absl::Seconds(25)));
  EXPECT_TRUE(cluster_->AwaitStable(absl::Seconds(10))) << cluster_->Describe();
  AddToAll(2);
}

TEST_P(StopTest, AShardThatCannotAnswerDoesNotWaitForTheGrace) {
  StartOnDisk({"a", "b", "c", "d", "e"});
  AddToAll(1);
  Stop("d");
  cluster_->PowerOff("e", SimDiskAfter::kKeep);
  const absl::Time began = cluster_->world().Now();
  AddToAll(2);
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(10));
}

TEST_P(StopTest, OnlyTheLastReplicaOfAMemoryOnlyShardHoldsItUp) {
  auto options = Options();
  options.config.replicas = 1;
  Start({"a", "b", "c"}, options);
  AddToAll(1);
  cluster_->Stop("c", absl::ZeroDuration());
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("c"); })) << cluster_->Describe();
  AddToAll(2);
}

TEST_P(StopTest, ARunningNodeThatIsRemovedHandsOverAllAndIdles) {
  StartOnDisk({"a", "b", "c", "d"});
  Traffic traffic;
  DriveMany(traffic, 10);
  EXPECT_THAT(std::string(Remove("d", false).message()), HasSubstr("is running: add --yes"));
  EXPECT_TRUE(absl::IsAborted(Remove("d", true)));
  ASSERT_TRUE(cluster_->RunUntil([&] { return EntryOf("d").state == NodeState::kLeft; }));
  for (const ShardEntry& shard : cluster_->NewestMap()->shards) EXPECT_EQ(shard.isr.size(), 3u);
  EXPECT_TRUE(Remove("d", true).ok());
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(EntryOf("d").state, NodeState::kLeft);
  EXPECT_THAT(cluster_->node("d").membership().notice(), HasSubstr("was removed"));
  Stop("d", absl::Milliseconds(100));
  StopAndCheck(traffic);
}

// With min_isr 1, a primary that is alone in sync waits for nobody, and makes batches faster than
// the links carry them.
TEST_P(StopTest, NodesCatchUpWithAPrimaryThatWritesFasterThanItsLinksCarry) {
  auto options = Options();
  options.config = {.min_isr_setting = 1, .shards = 4};
  options.world.stream_window = 16 << 10;
  options.world.link.latency_min = options.world.link.latency_max = absl::Milliseconds(20);
  Start({"a", "b", "c"}, options);
  for (const auto& name : cluster_->names()) cluster_->world().SetLink("client", name, {});
  bool stop = false;
  std::function<void(int, uint64_t)> change = [&](int key, uint64_t round) {
    auto request = client_->Get<Counter>(absl::StrCat(key)).growRequest();
    request.setBytes(round % 2 * 4000);
    tasks_.add(request.send().ignoreResult().catch_([](kj::Exception&&) {}).then([&, key, round] {
      if (!stop) change(key, round + 1);
    }));
  };
  for (const char* name : {"b", "a"}) cluster_->Partition(name, "c");
  for (int key = 0; key < 4; ++key) change(key, 0);
  cluster_->Run(absl::Seconds(2));
  cluster_->Heal();
  for (const char* name : {"a", "b"}) cluster_->Pause(name);
  cluster_->Run(absl::Seconds(2));
  for (const char* name : {"a", "b"}) cluster_->Resume(name);
  EXPECT_TRUE(cluster_->AwaitStable(absl::Seconds(20))) << cluster_->Describe();
  stop = true;
  cluster_->Run(absl::Seconds(1));
  tasks_.set = nullptr;
}

INSTANTIATE_TEST_SUITE_P(Seeds, StopTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
