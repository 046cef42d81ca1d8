// The write-ahead log and its checkpoints: on nodes with data directories, no answered call is lost
// when all of them lose power (docs/protocol.md P3.28).
#include "on_disk_fixture.h"
#include "seeds.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class LogTest : public OnDiskFixture {
 protected:
  size_t BytesOfLog(const std::string& name) {
    size_t bytes = 0;
    for (const auto& [number, file] : DiskOf(name).log().files()) bytes += file.bytes.size();
    return bytes;
  }
  bool IsFlushed(const std::string& name, std::string_view text) {
    return std::ranges::any_of(DiskOf(name).log().files(), [&](const auto& file) {
      return file.second.bytes.find(text) < file.second.flushed;
    });
  }
};

TEST_P(LogTest, NothingIsLostOrDoubledThoughAllNodesLosePowerAtOnce) {
  auto options = OnDisk();
  options.node.disk.log_bytes = 4096 << GetParam() % 4;  // Some losses strike during a checkpoint.
  options.node.replica.resident_bytes = GetParam() % 2 * 4096;
  Start({"a", "b", "c"}, options);
  Traffic traffic;
  DriveMany(traffic, kCounters);
  for (int round = 0; round < 5; ++round) {
    cluster_->Run(absl::Microseconds(random_.Below(900'000)));
    PowerOffAll();
    RestartAll();
  }
  StopAndCheck(traffic);
}

// No other replica repairs what a single node has forgotten.
TEST_P(LogTest, OneNodeKeepsAllThatItHasAnsweredWithAnyNumberOfWorkers) {
  auto options = OnDisk();
  options.workers_of = [this](const std::string&) { return 1 + random_.Below(3); };
  options.node.disk.log_bytes = 8192;
  options.node.replica.resident_bytes = GetParam() % 2 * 4096;
  Start({"a"}, options);
  Traffic traffic;
  DriveMany(traffic, kCounters);
  for (int round = 0; round < 12; ++round) {
    cluster_->Run(absl::Microseconds(300'000 + random_.Below(700'000)));
    PowerOffAll();
    RestartAll();
  }
  StopAndCheck(traffic);
}

TEST_P(LogTest, ACallIsAnsweredOnlyWhenEachLogHasFlushedIt) {
  StartOnDisk();
  Add("k");
  for (const std::string slow : {"a", "b", "c"}) {
    DiskOf(slow).slow_by = absl::Milliseconds(30);
    DiskOf(slow).Set(SimDiskFault::kSlow);
    const std::string key = "on-the-disk-of-" + slow;
    Add(key);
    EXPECT_TRUE(IsFlushed(slow, key));
    DiskOf(slow).Clear(SimDiskFault::kSlow);
  }
}

// Linux keeps the bytes of a failed flush in its cache, where the next process can read them.
TEST_P(LogTest, AFailedFlushPlantsNoDamageForTheNextLossOfPower) {
  StartOnDisk({"a"});
  AddToAll(1);
  const auto is_written = [&] {
    return DiskOf("a").log().files().rbegin()->second.bytes.find("doomed") != std::string::npos;
  };
  DiskOf("a").slow_by = absl::Milliseconds(50);
  DiskOf("a").Set(SimDiskFault::kSlow);
  {
    const auto call = client_->Get<Counter>("doomed").addRequest().send();
    for (int i = 0; i < 1000 && !is_written(); ++i) cluster_->Run(absl::Milliseconds(1));
    ASSERT_TRUE(is_written() && !IsFlushed("a", "doomed"));
    DiskOf("a").Set(SimDiskFault::kFail);
    ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("a"); }));
  }
  ASSERT_FALSE(DiskOf("a").log().files().rbegin()->second.only_cached.empty());
  DiskOf("a").Clear(SimDiskFault::kFail);
  DiskOf("a").Clear(SimDiskFault::kSlow);
  RestartAll();
  AddToAll(2);
  PowerOffAll();
  RestartAll();
  AddToAll(3);
}

TEST_P(LogTest, CallsToManyShardsShareAFlush) {
  StartOnDisk();
  AddToAll(1);
  const uint64_t before = DiskOf("a").log().flushes();
  auto all = kj::heapArrayBuilder<kj::Promise<void>>(200);
  for (int i = 0; i < 200; ++i)
    all.add(client_->Get<Counter>(absl::StrCat(i)).addRequest().send().ignoreResult());
  cluster_->Await(kj::joinPromises(all.finish()));
  EXPECT_LT(DiskOf("a").log().flushes() - before, 16u) << "there are 16 shards";
}

TEST_P(LogTest, StaysSmallWhileActorsKeepChanging) {
  auto options = OnDisk();
  options.node.disk.log_bytes = 64 << 10;
  Start({"a", "b", "c"}, options);
  Traffic traffic;
  DriveMany(traffic, 5);
  size_t most = 0;
  cluster_->OnStep([&] { most = std::max(most, BytesOfLog("a")); }, absl::Milliseconds(10));
  cluster_->Run(absl::Seconds(10));
  cluster_->OnStep([] {});
  EXPECT_LT(most, 200u << 10);
  EXPECT_GT(DiskOf("a").log().files().begin()->first, 5u) << "too little was written to tell";
  StopAndCheck(traffic);
}

TEST_P(LogTest, IsReplacedWithinHalfAnHourAndThenLeftAlone) {
  StartOnDisk({"a"});
  Add("some-key");
  ASSERT_TRUE(IsFlushed("a", "some-key"));
  cluster_->Run(absl::Minutes(31));
  EXPECT_FALSE(IsFlushed("a", "some-key"));
  const uint64_t flushes = DiskOf("a").log().flushes();
  cluster_->Run(absl::Minutes(31));
  EXPECT_EQ(DiskOf("a").log().flushes(), flushes);
  PowerOffAll();
  RestartAll();
  EXPECT_EQ(Get("some-key"), 1u);
}

TEST_P(LogTest, FullDisksCostNoStateThoughAllNodesAreKilledMeanwhile) {
  StartOnDisk();
  AddToAll(1);
  for (const auto& name : cluster_->names()) DiskOf(name).Set(SimDiskFault::kFull);
  cluster_->Run(absl::Seconds(5));
  PowerOffAll();
  for (const auto& name : cluster_->names()) DiskOf(name).Clear(SimDiskFault::kFull);
  RestartAll();
  AddToAll(2);
}

TEST_P(LogTest, AMemoryOnlyTypeIsNeverOnDisk) {
  registry_ = {};
  registry_.Host<CounterActor>({.memory_only = true});
  StartOnDisk();
  Add("a-secret");
  EXPECT_FALSE(IsFlushed("a", "a-secret"));
  PowerOffAll();
  RestartAll();
  EXPECT_THAT(ErrorOf(client_->Get<Counter>("a-secret").getRequest().send().ignoreResult()),
              HasSubstr("StateLost"));
}

TEST_P(LogTest, ANodeWithoutADataDirectoryIsToldWhyItDoesNotFit) {
  auto options = OnDisk();
  options.diskless = {"d"};
  Start({"a", "b", "c"}, options);
  cluster_->Add("d");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->WhyEnded("d").empty(); }));
  EXPECT_THAT(cluster_->WhyEnded("d"), HasSubstr("durable only on a node with --data-dir"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, LogTest, ::testing::ValuesIn(SeedsOr(1, 4)));

}  // namespace
}  // namespace troupe
