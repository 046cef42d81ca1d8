// The redo log: types that are not durable survive the end of all processes, and are never served
// stale (docs/protocol.md P3.28).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster_fixture.h"
#include "seeds.h"
#include "troupe/disk/disk.h"
#include "troupe/sim/sim_redo_files.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class RedoTest : public ClusterFixture {
 protected:
  RedoTest() { registry_.With<Disk>(16 << 10); }

  void StartThree() { Start({"a", "b", "c"}, {.seed = GetParam(), .workers = 1 + GetParam() % 3}); }
  void ForAll(const std::function<void(const std::string&)>& each) {
    for (const auto& name : cluster_->options().nodes) each(name);
  }
  SimDisk& DiskOf(const std::string& name) { return cluster_->world().disk(name); }
  void KillAll() {
    ForAll([this](auto& name) { cluster_->Kill(name, SimDiskAfter::kKeep); });
  }
  void PowerOffAll() {
    ForAll([this](auto& name) { cluster_->PowerOff(name, SimDiskAfter::kKeep); });
  }
  void RestartAll() {
    ForAll([this](auto& name) {
      cluster_->Restart(name);
      cluster_->Run(absl::Milliseconds(random_.Below(400)));
    });
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  void SetAll(SimDiskFault fault) {
    ForAll([&](auto& name) { DiskOf(name).Set(fault); });
  }
  void ClearAll(SimDiskFault fault) {
    ForAll([&](auto& name) { DiskOf(name).Clear(fault); });
  }
  std::string ErrorOfGet(const std::string& key) {
    return ErrorOf(client_->Get<Counter>(key).getRequest().send().ignoreResult());
  }
  void Grow(const std::string& key, uint64_t bytes) {
    auto request = client_->Get<Counter>(key).growRequest();
    request.setBytes(bytes);
    cluster_->Await(request.send().ignoreResult());
  }
  size_t BytesOnDisk(const std::string& name) {
    size_t bytes = 0;
    for (const auto& [file, contents] : DiskOf(name).redo().Files()) bytes += contents->size();
    return bytes;
  }
  bool DiskHas(const std::string& name, std::string_view text) {
    return std::ranges::any_of(DiskOf(name).redo().Files(), [&](const auto& file) {
      return file.second->find(text) != std::string::npos;
    });
  }
  std::string& NewestFile(const std::string& name) {
    std::pair<int, std::string*> newest{};
    for (const auto& [file, contents] : DiskOf(name).redo().Files())
      newest = std::max(newest, {std::atoi(file.c_str()), contents});
    return *newest.second;
  }
  bool Logged(const std::string& text) { return cluster_->world().log().Contains(text); }

  Random random_{GetParam()};
};

TEST_P(RedoTest, NothingIsLostOrDoubledThoughAllProcessesDieAtOnce) {
  StartThree();
  Traffic traffic;
  DriveMany(traffic, 40);
  for (int round = 0; round < 5; ++round) {
    cluster_->Run(absl::Microseconds(random_.Below(700'000)));
    KillAll();
    RestartAll();
  }
  StopAndCheck(traffic);
}

TEST_P(RedoTest, ACallIsAnsweredOnlyWhenEachLogHasIt) {
  StartThree();
  Add("k");
  for (const std::string slow : {"a", "b", "c"}) {
    DiskOf(slow).slow_by = absl::Milliseconds(30);
    DiskOf(slow).Set(SimDiskFault::kSlow);
    const std::string key = "on-the-disk-of-" + slow;
    Add(key);
    EXPECT_TRUE(DiskHas(slow, key));
    DiskOf(slow).Clear(SimDiskFault::kSlow);
  }
}

TEST_P(RedoTest, OneNodeIsEnough) {
  Start({"a"});
  for (uint64_t i = 1; i <= 5; ++i) {
    EXPECT_EQ(Add("k"), i);
    KillAll();
    RestartAll();
  }
}

TEST_P(RedoTest, ALossOfPowerIsReportedAndNeverServedStale) {
  StartThree();
  Add("k");
  PowerOffAll();
  RestartAll();
  EXPECT_THAT(ErrorOfGet("k"), HasSubstr("StateLost"));
}

TEST_P(RedoTest, ACleanStopSurvivesALossOfPowerButTheNextRunDoesNot) {
  StartThree();
  Add("k", 7);
  ForAll([this](auto& name) { cluster_->Leave(name); });
  ASSERT_TRUE(cluster_->RunUntil([this] { return cluster_->names().empty(); }));
  PowerOffAll();
  RestartAll();
  EXPECT_EQ(Add("k"), 8u);
  PowerOffAll();
  RestartAll();
  EXPECT_THAT(ErrorOfGet("k"), HasSubstr("StateLost"));
}

TEST_P(RedoTest, AStopIsCleanAlsoBeforeTheNodeHasJoined) {
  StartThree();
  Add("k", 7);
  KillAll();
  ForAll([this](auto& name) {
    cluster_->Restart(name);
    cluster_->Run(absl::Seconds(1));
    cluster_->Leave(name);
    ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(name); }));
  });
  PowerOffAll();
  RestartAll();
  EXPECT_EQ(Get("k"), 7u);
}

TEST_P(RedoTest, AStopThatEndsByAKillSurvivesALossOfPower) {
  StartThree();
  Add("k", 7);
  cluster_->Partition({{"a"}, {"b"}, {"c"}});
  ForAll([this](auto& name) { cluster_->Leave(name); });
  cluster_->Run(absl::Seconds(9));
  ASSERT_TRUE(cluster_->has("a"));
  PowerOffAll();
  cluster_->Heal();
  RestartAll();
  EXPECT_EQ(Get("k"), 7u);
}

class RedoFaultTest : public RedoTest {
 protected:
  void GoesOnInMemory(SimDiskFault fault, const std::string& reason) {
    StartThree();
    Add("k");
    SetAll(fault);
    const absl::Time began = cluster_->world().Now();
    for (uint64_t i = 2; i <= 20; ++i) EXPECT_EQ(Add("k"), i);
    EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(1));
    cluster_->Run(absl::Milliseconds(200));
    EXPECT_TRUE(Logged("goes on without its redo log (" + reason));
  }
  void ExpectLossAfterKill(SimDiskFault fault) {
    KillAll();
    ClearAll(fault);
    RestartAll();
    EXPECT_THAT(ErrorOfGet("k"), HasSubstr("StateLost"));
  }
  void ExpectRecovery(SimDiskFault fault) {
    ClearAll(fault);
    cluster_->Run(absl::Seconds(5));
    EXPECT_TRUE(Logged("the redo log is whole again"));
    KillAll();
    RestartAll();
    EXPECT_EQ(Get("k"), 20u);
  }
};

TEST_P(RedoFaultTest, CallsGoOnWhileAllDisksHangAndAKillThenIsReported) {
  GoesOnInMemory(SimDiskFault::kStall, "its disk hangs");
  ExpectLossAfterKill(SimDiskFault::kStall);
}

TEST_P(RedoFaultTest, CallsGoOnWhileAllDisksAreFullAndAKillThenIsReported) {
  GoesOnInMemory(SimDiskFault::kFull, "its disk is full");
  ExpectLossAfterKill(SimDiskFault::kFull);
}

TEST_P(RedoFaultTest, LogsAreWholeAgainWhenTheDisksGoOn) {
  GoesOnInMemory(SimDiskFault::kStall, "its disk hangs");
  ExpectRecovery(SimDiskFault::kStall);
}

TEST_P(RedoFaultTest, LogsAreWholeAgainRightAfterASingleStall) {
  GoesOnInMemory(SimDiskFault::kStall, "its disk hangs");
  ClearAll(SimDiskFault::kStall);
  cluster_->Run(absl::Milliseconds(200));
  KillAll();
  RestartAll();
  EXPECT_EQ(Get("k"), 20u);
}

TEST_P(RedoFaultTest, AStopOnFullDisksSaysWhatItCosts) {
  Start({"a"});
  DiskOf("a").Set(SimDiskFault::kFull);
  Add("k");
  cluster_->Leave("a");
  cluster_->Run(absl::Seconds(3));
  EXPECT_TRUE(Logged("this node ends without its redo log"));
}

TEST_P(RedoFaultTest, LogsAreWholeAgainWhenThereIsRoom) {
  GoesOnInMemory(SimDiskFault::kFull, "its disk is full");
  ExpectRecovery(SimDiskFault::kFull);
}

TEST_P(RedoFaultTest, LogsAreWrittenAnewIfTooMuchHasWaitedForTheDisks) {
  GoesOnInMemory(SimDiskFault::kStall, "its disk hangs");
  for (int i = 0; i < 12; ++i) {
    Grow("large", 4 << 20);
    Grow("large", 0);
  }
  ExpectRecovery(SimDiskFault::kStall);
  EXPECT_LT(BytesOnDisk("a"), 1u << 20);
}

TEST_P(RedoFaultTest, ADiskThatHangsAgainAndAgainNeverHoldsUpCallsForLong) {
  Start({"a"});
  for (int round = 0; round < 30; ++round) {
    DiskOf("a").Set(SimDiskFault::kStall);
    const absl::Time began = cluster_->world().Now();
    Add("k");
    EXPECT_LT(cluster_->world().Now() - began, absl::Milliseconds(300));
    DiskOf("a").Clear(SimDiskFault::kStall);
    cluster_->Run(absl::Milliseconds(900 + random_.Below(300)));
  }
}

TEST_P(RedoFaultTest, ANodeThatCannotGiveUpItsLogEnds) {
  StartThree();
  DiskOf("a").Set(SimDiskFault::kFail);
  EXPECT_EQ(Add("k"), 1u);
  EXPECT_THAT(cluster_->WhyEnded("a"),
              HasSubstr("the redo log can be neither written nor given up"));
}

TEST_P(RedoTest, AWriteThatAKillCutsShortIsLeftOut) {
  Start({"a"});
  for (uint64_t i = 1; i <= 3; ++i) {
    EXPECT_EQ(Add("k"), i);
    KillAll();
    std::string& file = NewestFile("a");
    file += file.substr(0, 1 + random_.Below(60));  // The first block is longer.
    RestartAll();
  }
}

TEST_P(RedoTest, ADamagedLogIsNotBelieved) {
  Start({"a"});
  Add("k");
  KillAll();
  std::string& file = NewestFile("a");
  file[random_.Below(file.size())] ^= 0x10;
  RestartAll();
  EXPECT_TRUE(Logged("is damaged"));
  EXPECT_THAT(ErrorOfGet("k"), HasSubstr("StateLost"));
}

TEST_P(RedoTest, ALogThatIsCutAfterACleanStopIsNotBelieved) {
  Start({"a"});
  Add("k");
  cluster_->Leave("a");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("a"); }));
  NewestFile("a").pop_back();
  cluster_->Restart("a");
  EXPECT_THAT(ErrorOfGet("k"), HasSubstr("StateLost"));
  EXPECT_TRUE(Logged("is shorter than"));
}

TEST_P(RedoTest, ALogThatWasSetBackIsFoundOutByTheOthers) {
  StartThree();
  Add("k");
  const std::string primary = cluster_->PrimaryOf({capnp::typeId<Counter>(), "k"});
  SimDisk earlier("earlier", Random(0));
  earlier.CopyFrom(DiskOf(primary));
  for (int i = 0; i < 3; ++i) Add("k");
  KillAll();
  DiskOf(primary).SetBack(earlier, SimDiskPart::kRecordStore);
  RestartAll();
  EXPECT_EQ(Add("k"), 5u);
}

TEST_P(RedoTest, TheLogStaysSmallAndHasAllActorsWhileTheyChange) {
  StartThree();
  for (int i = 0; i < 60; ++i) {
    Add("idle" + std::to_string(i), 3);
    Grow("idle" + std::to_string(i), 8000);
  }
  Traffic traffic;
  DriveMany(traffic, 40);
  for (int round = 0; round < 3; ++round) {
    // Ends the nodes while one of them writes images.
    cluster_->Run(absl::Seconds(1));
    const size_t files = DiskOf("a").redo().Files().size();
    ASSERT_TRUE(cluster_->RunUntil([&] { return DiskOf("a").redo().Files().size() > files; }));
    cluster_->Run(absl::Microseconds(random_.Below(12'000)));
    EXPECT_LT(BytesOnDisk("a"), 4'000'000u);
    KillAll();
    RestartAll();
  }
  StopAndCheck(traffic);
  for (int i = 0; i < 60; ++i) EXPECT_EQ(Get("idle" + std::to_string(i)), 3u);
}

TEST_P(RedoTest, OverwrittenStateLeavesTheDiskWithinHalfAnHour) {
  registry_.With<Disk>();
  Start({"a"});
  Grow("k", 100'000);
  Grow("k", 0);
  cluster_->Run(absl::Minutes(29));
  ASSERT_GT(BytesOnDisk("a"), 100'000u);
  cluster_->Run(absl::Minutes(2));
  EXPECT_LT(BytesOnDisk("a"), 10'000u);
}

TEST_P(RedoTest, AnIdleLogIsNotWrittenAgain) {
  Start({"a"});
  Add("k");
  cluster_->Run(absl::Minutes(31));
  const std::string file = DiskOf("a").redo().Files().begin()->first;
  cluster_->Run(absl::Minutes(31));
  EXPECT_EQ(DiskOf("a").redo().Files().begin()->first, file);
}

TEST_P(RedoTest, ImagesThatDoNotFitAreNotBegun) {
  registry_.With<Disk>();
  Start({"a"});
  for (const char* key : {"x", "y", "z"}) Grow(key, 4 << 20);
  for (int i = 0; i < 30; ++i) {
    Add("k");
    cluster_->Run(absl::Milliseconds(100));
  }
  DiskOf("a").redo().capacity_bytes = 18 << 20;
  DiskOf("a").slow_by = absl::Milliseconds(20);
  DiskOf("a").Set(SimDiskFault::kSlow);
  Add("k");
  cluster_->Run(absl::Minutes(31));
  EXPECT_TRUE(DiskOf("a").redo().IsMarked());
}

TEST_P(RedoTest, AMemoryOnlyTypeIsNeverOnDisk) {
  registry_ = Registry();
  registry_.With<Disk>();
  registry_.Host<CounterActor>({.memory_only = true});
  StartThree();
  Add("my-secret");
  ForAll([this](auto& name) { EXPECT_FALSE(DiskHas(name, "my-secret")); });
  KillAll();
  RestartAll();
  EXPECT_THAT(ErrorOfGet("my-secret"), HasSubstr("StateLost"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, RedoTest, ::testing::ValuesIn(SeedsOr(1, 6)));
INSTANTIATE_TEST_SUITE_P(Seeds, RedoFaultTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
