// Disks that are damaged or nearly full heal, or say how (docs/protocol.md P3.31, P3.32).
#include "on_disk_fixture.h"
#include "seeds.h"
#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class DamageTest : public OnDiskFixture {
 protected:
  // Starts a cluster whose actors are on disk only.
  void StartCold(Names names = {"a", "b", "c"}, uint32_t shards = 8) {
    auto options = OnDisk();
    options.config.shards = shards;
    options.node.replica.resident_bytes = 0;
    options.node.disk = {.log_bytes = 1, .scrub_rest = absl::Seconds(20)};
    Start(std::move(names), options);
    AddToAll(1);
    cluster_->Run(absl::Seconds(4));
  }
  // Returns the keys of the images of counters, in their order on the disk.
  std::vector<std::string> ImagesOf(const std::string& name) {
    std::vector<std::string> keys;
    for (const auto& [key, value] : DiskOf(name).record_store().contents()) {
      if (key.starts_with('s') && key.size() > 14 && key[5] == 'I' && key[14] == 'c')
        keys.push_back(key);
    }
    return keys;
  }
  void DamageImage(const std::string& name, size_t index = 1) {
    DiskOf(name).record_store().Damage(ImagesOf(name).at(index));
  }
  size_t DamagedReplicas() {
    size_t count = 0;
    for (const auto& name : cluster_->names()) {
      if (!cluster_->has(name)) continue;
      cluster_->node(name).ForEachReplica([&](const ShardReplica& replica) {
        count += replica.state().damaged();
        EXPECT_FALSE(replica.state().damaged() && replica.epoch() != 0);
      });
    }
    return count;
  }
  std::string& NewestLogFile(const std::string& name) {
    return DiskOf(name).log().files().rbegin()->second.bytes;
  }
  // Expects that the node's disk alone now has all state.
  void ExpectRebuilt(const std::string& name, uint64_t value) {
    // The map may still list the damaged replicas as in sync, so it looks stable too early.
    EXPECT_TRUE(
        cluster_->RunUntil([&] { return InLog("all replicas of this node are whole again"); }));
    AwaitStable();
    EXPECT_TRUE(InLog("it keeps what is whole"));
    EXPECT_EQ(DamagedReplicas(), 0u);
    PowerOffAll();
    for (const auto& other : cluster_->names()) {
      if (other != name && other != "b") DiskOf(other).Erase();
    }
    RestartAll();
    AddToAll(value + 1);
  }
};

TEST_P(DamageTest, InTheMiddleOfTheLogIsRepairedAndTheNodeKeepsItsVote) {
  StartOnDisk();
  AddToAll(1);
  const VoterId voter = cluster_->node("a").membership().voter();
  cluster_->Kill("a", SimDiskAfter::kKeep);
  NewestLogFile("a")[100 + random_.Below(NewestLogFile("a").size() / 2)] ^= 4;
  cluster_->Restart("a");
  ExpectRebuilt("a", 1);
  EXPECT_EQ(cluster_->node("a").membership().voter(), voter);
}

TEST_P(DamageTest, AMissingLogOrRecordStoreIsDamageToo) {
  StartOnDisk();
  AddToAll(1);
  PowerOffAll();
  GetParam() % 2 == 0 ? DiskOf("a").log().Erase() : DiskOf("a").record_store().Lose();
  RestartAll();
  ExpectRebuilt("a", 1);
}

TEST_P(DamageTest, InTheLastBlockOfTheLogIsRepairedFromTheOtherReplicas) {
  StartOnDisk();
  AddToAll(1);
  PowerOffAll();
  NewestLogFile("a").back() ^= 4;
  RestartAll();
  AddToAll(2);
  EXPECT_FALSE(InLog("it keeps what is whole"));
}

TEST_P(DamageTest, ThatNobodyReadsIsFoundByTheScrubAndFailsNoCall) {
  StartCold();
  DamageImage("a");
  const Boot boot = EntryOf("a").boot;
  Traffic traffic;
  DriveMany(traffic, 3);
  ASSERT_TRUE(cluster_->RunUntil([&] { return EntryOf("a").boot != boot; }));
  EXPECT_EQ(cluster_->WhyEnded("a"), "");
  StopAndCheck(traffic);
  ExpectRebuilt("a", 1);
}

TEST_P(DamageTest, InEachLogLosesNothing) {
  StartOnDisk();
  for (uint64_t value = 1; value <= 4; ++value) AddToAll(value);
  cluster_->Run(absl::Seconds(3));
  PowerOffAll();
  for (size_t quarter = 1; const auto& name : cluster_->names())
    NewestLogFile(name)[NewestLogFile(name).size() * quarter++ / 4] ^= 4;
  RestartAll();
  AddToAll(5);
  EXPECT_EQ(DamagedReplicas(), 0u);
}

TEST_P(DamageTest, InOneShardOfTheLastTwoDisksLosesNothing) {
  StartCold({"a", "b", "c"}, 1);
  FlushRecordStores({"a", "b"});
  PowerOffAll();
  DiskOf("c").Erase();
  DamageImage("a", 3);
  DamageImage("b", 20);
  RestartAll();
  AddToAll(2);
  ASSERT_TRUE(cluster_->RunUntil([&] {
    return InLog("all replicas of this node are whole again") && DamagedReplicas() == 0 &&
           DiskOf("a").record_store().old_stores() + DiskOf("b").record_store().old_stores() == 0;
  }));
  AwaitStable();
  AddToAll(3);
}

TEST_P(DamageTest, StopsOnlyItsShardsUntilANodeReturnsThatHasTheRecords) {
  StartCold();
  FlushRecordStores({"a", "b"});
  PowerOffAll();
  const std::string image = ImagesOf("a").front(), whole = ImagesOf("a").back();
  for (const char* name : {"a", "b"}) {
    for (const std::string& key : {image, std::string("i")})
      DiskOf(name).record_store().Damage(key);
    cluster_->Restart(name);
  }
  EXPECT_EQ(Add(whole.substr(14)), 2u);
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(DamagedReplicas(), 2u);
  EXPECT_EQ(DiskOf("b").record_store().old_stores(), 1u);
  // What a replica lacks is on its disk.
  cluster_->PowerOff("b", SimDiskAfter::kKeep);
  cluster_->Restart("b");
  EXPECT_THAT(ErrorOfGrow(image.substr(14), 0), HasSubstr("troupe salvage"));
  cluster_->Restart("c");
  EXPECT_EQ(Add(image.substr(14)), 2u);
  AwaitStable();
  EXPECT_EQ(DamagedReplicas(), 0u);
}

// The others have marked the whole node down by then, so it cannot be elected.
TEST_P(DamageTest, AtTheEndOfTwoLogsIsRepairedFromANodeThatReturnsLater) {
  StartOnDisk();
  AddToAll(1);
  cluster_->Run(absl::Seconds(3));
  const size_t noted[] = {NewestLogFile("a").size(), NewestLogFile("b").size()};
  for (uint64_t value = 2; value <= 3; ++value) AddToAll(value);
  PowerOffAll();
  NewestLogFile("a").resize(noted[0] / 2);
  NewestLogFile("b").resize(noted[1] * 3 / 4);
  for (const char* name : {"a", "b"}) cluster_->Restart(name);
  ASSERT_TRUE(cluster_->RunUntil([&] { return EntryOf("c").state == NodeState::kDown; }));
  cluster_->Run(absl::Seconds(3));
  EXPECT_THAT(ErrorOfGrow("c0", 0), HasSubstr("troupe salvage"));
  // The witnesses are on the disk.
  cluster_->PowerOff("b", SimDiskAfter::kKeep);
  for (const char* name : {"b", "c"}) cluster_->Restart(name);
  AddToAll(4);
  AwaitStable();
  EXPECT_EQ(DamagedReplicas(), 0u);
  EXPECT_FALSE(InLog("forked"));
  PowerOffAll();
  RestartAll();
  AddToAll(5);
}

TEST_P(DamageTest, OfAVoteOrAnIdentityCostsTheVoterItsIdButNoReplica) {
  for (const char* record : {"acceptor", "identity"}) {
    cluster_ = nullptr;
    StartCold({"a", "b", "c"}, 1);
    const VoterId voter = cluster_->node("a").membership().voter();
    PowerOffAll();
    // Only a has the actors.
    DiskOf("a").Damage(record);
    for (const char* name : {"b", "c"}) DiskOf(name).record_store().Lose();
    RestartAll();
    AddToAll(2);
    EXPECT_THAT(cluster_->NewestMap()->voters,
                ::testing::AllOf(Not(::testing::Contains(voter)),
                                 ::testing::Contains(cluster_->node("a").membership().voter())));
  }
}

TEST_P(DamageTest, OfASmallFileOfASingleNodeLosesNothing) {
  StartOnDisk({"a"});
  uint64_t value = 0;
  for (const char* record : {"acceptor", "identity", "map", "records-seal", "log-end"}) {
    AddToAll(++value);
    cluster_->Run(absl::Seconds(3));
    PowerOffAll();
    DiskOf("a").Damage(record);
    RestartAll();
  }
  AddToAll(++value);
}

TEST_P(DamageTest, ASingleNodeDoesNotStartWithoutItsRecords) {
  StartOnDisk({"a"});
  AddToAll(1);
  PowerOffAll();
  DiskOf("a").record_store().Lose();
  EXPECT_THAT(std::string(cluster_->TryRestart("a").message()), HasSubstr("Put the folder back"));
}

TEST_P(DamageTest, TheScrubGoesOnAfterARestart) {
  StartCold({"a"});
  for (int i = 0; i < 30; ++i) ASSERT_EQ(ErrorOfGrow(absl::StrCat("c", i), 600'000), "no error");
  const auto is_scrubbing = [&] {
    const auto note = DiskOf("a").Contents("scrub");
    return note && !note->empty();
  };
  ASSERT_TRUE(cluster_->RunUntil(is_scrubbing));
  FlushRecordStores({"a"});
  PowerOffAll();
  DamageImage("a", 0);  // The scrub has passed it.
  RestartAll();
  EXPECT_TRUE(cluster_->RunUntil([&] { return !is_scrubbing(); }, absl::Seconds(10)));
  EXPECT_FALSE(InLog("is damaged"));
  EXPECT_TRUE(cluster_->RunUntil([&] { return InLog("is damaged"); }, absl::Minutes(5)));
}

TEST_P(DamageTest, ADirectoryOfAnotherClusterNeverLeadsToTheAdviceToRecover) {
  StartOnDisk();
  cluster_->Kill("a", SimDiskAfter::kKeep);
  for (const char* name : {"b", "c"}) cluster_->Kill(name, SimDiskAfter::kErase);
  SimDisk of_the_first("first", Random(0));
  of_the_first.CopyFrom(DiskOf("a"));
  DiskOf("a").Erase();
  RestartAll();
  cluster_->Kill("a", SimDiskAfter::kKeep);
  DiskOf("a").CopyFrom(of_the_first);
  cluster_->Restart("a");
  cluster_->Run(absl::Minutes(3));
  const std::string notice = cluster_->node("a").membership().notice();
  EXPECT_THAT(notice, HasSubstr("runs on its own data directory"));
  EXPECT_THAT(notice, Not(HasSubstr("recover")));
  EXPECT_FALSE(InLog("troupe recover"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, DamageTest, ::testing::ValuesIn(SeedsOr(1, 4)));

class RoomTest : public OnDiskFixture {};

TEST_P(RoomTest, NearlyFullDisksRefuseOnlyGrowth) {
  StartOnDisk();
  ASSERT_EQ(ErrorOfGrow("large", 5000), "no error");
  for (const auto& name : cluster_->names()) DiskOf(name).Set(SimDiskFault::kLow);
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(ErrorOfGrow("large", 9000), HasSubstr("the disk is nearly full on a, b, c"));
  EXPECT_THAT(ErrorOfGrow("new", 0), HasSubstr("the disk is nearly full"));
  EXPECT_EQ(Add("large"), 1u);
  EXPECT_EQ(ErrorOfGrow("large", 0), "no error");
  for (const char* name : {"b", "c"}) DiskOf(name).Clear(SimDiskFault::kLow);
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(ErrorOfGrow("large", 9000), "no error");
}

TEST_P(RoomTest, TwoFullDisksOfFiveStopNoShard) {
  for (const SimDiskFault fault : {SimDiskFault::kLow, SimDiskFault::kFull}) {
    cluster_ = nullptr;
    StartOnDisk({"a", "b", "c", "d", "e"});
    AddToAll(1);
    for (const char* name : {"a", "b"}) DiskOf(name).Set(fault);
    cluster_->Run(absl::Seconds(5));
    for (int i = 0; i < kCounters; ++i)
      EXPECT_EQ(ErrorOfGrow(absl::StrCat("c", i), 999), "no error");
    EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    cluster_->Run(absl::Seconds(10));
    const uint64_t version = cluster_->NewestMap()->version;
    cluster_->Run(absl::Seconds(10));
    EXPECT_EQ(cluster_->NewestMap()->version, version) << "replicas keep moving";
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RoomTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
