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
  void StartCold(Names names = {"a", "b", "c"}, uint32_t replicas = 3) {
    auto options = OnDisk();
    options.config.replicas = replicas;
    options.node.replica.resident_bytes = 0;
    options.node.disk = {.log_bytes = 1, .scrub_rest = absl::Seconds(20)};
    Start(std::move(names), options);
    AddToAll(1);
    cluster_->Run(absl::Seconds(4));
  }
  std::string DamageAnImage(const std::string& name) {
    SimRecords& records = DiskOf(name).record_store();
    for (const auto& [key, value] : records.contents()) {
      if (!key.starts_with('s') || key.find("c1") == key.npos) continue;
      records.Damage(key);
      return key;
    }
    ADD_FAILURE() << name << " has no image";
    return "";
  }
  std::string& NewestLogFile(const std::string& name) {
    return DiskOf(name).log().files().rbegin()->second.bytes;
  }
  // Expects that the node's disk alone now has all state.
  void ExpectRebuilt(const std::string& name, uint64_t value) {
    AwaitStable();
    EXPECT_TRUE(InLog("it erases them, and fetches new replicas"));
    PowerOffAll();
    for (const auto& other : cluster_->names()) {
      if (other != name && other != "b") DiskOf(other).Erase();
    }
    RestartAll();
    AddToAll(value + 1);
  }
};

TEST_P(DamageTest, InTheMiddleOfTheLogMakesTheNodeFetchNewReplicasAndKeepItsVote) {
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
  EXPECT_FALSE(InLog("it erases them"));
}

TEST_P(DamageTest, ThatNobodyReadsIsFoundByTheScrubAndFailsNoCall) {
  StartCold();
  DamageAnImage("a");
  const Boot boot = EntryOf("a").boot;
  Traffic traffic;
  DriveMany(traffic, 3);
  ASSERT_TRUE(cluster_->RunUntil([&] { return EntryOf("a").boot != boot; }));
  EXPECT_EQ(cluster_->WhyEnded("a"), "");
  StopAndCheck(traffic);
  ExpectRebuilt("a", 1);
}

TEST_P(DamageTest, IsKeptUntilAnotherNodeRunsThatHasTheShards) {
  StartOnDisk();
  AddToAll(1);
  PowerOffAll();
  for (const char* name : {"a", "b"}) NewestLogFile(name)[100] ^= 4;
  const std::string log_of_b = NewestLogFile("b");
  for (const char* name : {"a", "b"}) cluster_->Restart(name);
  cluster_->Run(absl::Seconds(30));
  EXPECT_TRUE(NewestLogFile("b") == log_of_b);
  EXPECT_THAT(cluster_->node("b").membership().notice(),
              HasSubstr("Start the nodes that are down"));
  cluster_->Restart("c");
  AwaitStable();
  AddToAll(2);
}

TEST_P(DamageTest, OfTheLastReplicaIsReportedAndNotErased) {
  StartCold({"a", "b", "c"}, 1);
  const std::string key = DamageAnImage("a");
  cluster_->Run(absl::Seconds(30));
  EXPECT_TRUE(InLog("this node keeps its files"));
  EXPECT_TRUE(cluster_->has("a"));
  EXPECT_TRUE(DiskOf("a").record_store().contents().contains(key));
}

TEST_P(DamageTest, OfASingleNodeStopsItsStartWithAdvice) {
  StartOnDisk({"a"});
  AddToAll(1);
  PowerOffAll();
  NewestLogFile("a")[100] ^= 4;
  EXPECT_THAT(std::string(cluster_->TryRestart("a").message()),
              ::testing::AllOf(HasSubstr("has a wrong checksum"), HasSubstr("restore a backup")));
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
