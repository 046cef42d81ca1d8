// Busy shards that are all on one node spread over the cluster, and then stay where they are. No
// call may fail.
#include <algorithm>
#include <array>
#include <set>

#include "cluster_fixture.h"
#include "seeds.h"
#include "troupe/actors/program/settings.h"
#include "troupe/ops/balance.h"
#include "troupe/storm/shard_keys.h"

namespace troupe {
namespace {

constexpr char kBusyShardMoves[] = "moving a busy shard to a less busy node";

class BusyShardsTest : public ClusterFixture {
 protected:
  BusyShardsTest() { registry_.With<LoadBalancing>(); }

  // Returns options with which each actor method takes 10 ms. A caller pauses for 10 ms between its
  // calls, so one caller keeps a worker busy for about a third of the time.
  sim::ClusterOptions SlowTurns() {
    auto options = Options();
    options.config.shards = 24;
    options.world.work = SimWork::Typical();
    options.world.work.turn = absl::Milliseconds(10);
    options.world.log_lines_max = 100'000;
    return options;
  }
  // Begins to call one actor in each of `count` shards that the worker of node a runs.
  void LoadNodeA(size_t count, size_t worker = 0) {
    cluster_->Run(absl::Seconds(3));  // The numbers of primaries become even.
    const SharedMap map = cluster_->NewestMap();
    for (const auto& [shard, key] : sim::KeysOfAllShards(capnp::typeId<Counter>(), *map, "k")) {
      if (busy_.size() == count || shard % cluster_->options().workers != worker) continue;
      if (cluster_->PrimaryOf(CounterId(key)) != "a") continue;
      busy_.push_back(key);
      Drive(traffic_, key);
    }
    ASSERT_EQ(busy_.size(), count);
  }
  size_t MostOnOneNode() {
    std::map<std::string, size_t> counts;
    size_t most = 0;
    for (const auto& key : busy_) {
      most = std::max(most, ++counts[cluster_->PrimaryOf(CounterId(key))]);
    }
    return most;
  }
  size_t LoggedMoves() {
    return std::ranges::count_if(cluster_->world().log().lines(), [](const std::string& line) {
      return line.find(kBusyShardMoves) != line.npos;
    });
  }
  void ExpectNoMovesFor(absl::Duration time) {
    const uint64_t version = cluster_->NewestMap()->version;
    cluster_->Run(time);
    EXPECT_EQ(cluster_->NewestMap()->version, version) << cluster_->Describe();
  }

  std::vector<std::string> busy_;  // The keys of the busy actors.
  Traffic traffic_;
};

TEST_P(BusyShardsTest, SpreadOutAndThenStay) {
  auto options = SlowTurns();
  options.workers = 1 + GetParam() % 2;
  options.config.shards = 48;
  Start({"a", "b", "c"}, options);
  LoadNodeA(3);
  ExpectNoMovesFor(absl::Seconds(7));
  cluster_->Run(absl::Seconds(20));
  EXPECT_EQ(MostOnOneNode(), 1u) << cluster_->Describe();
  EXPECT_EQ(LoggedMoves(), 2u);
  for (const char* name : {"a", "b", "c"}) EXPECT_EQ(cluster_->node(name).primaries(), 16u);
  ExpectNoMovesFor(absl::Seconds(140));  // Longer than the time for which a shard has to stay.
  StopAndCheck(traffic_);
}

TEST_P(BusyShardsTest, SpreadOutToNodesWithFewerWorkers) {
  auto options = SlowTurns();
  options.workers = 2;
  options.workers_of = [](const std::string& node) { return node == "a" ? 2u : 1u; };
  options.config.shards = 48;
  Start({"a", "b", "c"}, options);
  LoadNodeA(3, /*worker=*/1);
  cluster_->Run(absl::Seconds(27));
  EXPECT_EQ(MostOnOneNode(), 1u) << cluster_->Describe();
  ExpectNoMovesFor(absl::Seconds(140));
  StopAndCheck(traffic_);
}

// A shard that is about to move stops taking calls, and waits at most 100 ms for its running
// methods. Shards must still move if their queued calls take longer than that, or if the methods of
// other shards delay the replication of the last changes.
TEST_P(BusyShardsTest, SpreadOutAlthoughCallsQueueUp) {
  const auto [turn_ms, callers] =
      std::array{std::pair(60, 1), std::pair(10, 12), std::pair(2, 50)}[GetParam() % 3];
  auto options = SlowTurns();
  options.world.work.turn = absl::Milliseconds(turn_ms);
  Start({"a", "b", "c"}, options);
  LoadNodeA(4);
  for (const auto& key : busy_) {
    for (int i = 1; i < callers; ++i) Drive(traffic_, key);
  }
  EXPECT_TRUE(cluster_->RunUntil([&] { return MostOnOneNode() == 2; }, absl::Seconds(25)))
      << cluster_->Describe();
  EXPECT_EQ(LoggedMoves(), 2u);
  for (const std::string& line : cluster_->world().log().lines()) {
    if (line.find("is much slower") == line.npos) continue;
    EXPECT_THAT(line, ::testing::HasSubstr("a worker is late")) << "only its load may be blamed";
  }
  StopAndCheck(traffic_);
}

TEST_P(BusyShardsTest, SpreadOutAlthoughANodeIsKilled) {
  Start({"a", "b", "c"}, SlowTurns());
  LoadNodeA(3);
  Random random(GetParam());
  // The kill comes during the first move, or shortly after it.
  ASSERT_TRUE(cluster_->RunUntil([&] { return LoggedMoves() > 0; }));
  cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(2) * random.Below(600))));
  const std::string victim = cluster_->names()[GetParam() % 3];
  cluster_->Kill(victim);
  cluster_->Run(absl::Seconds(2));
  cluster_->Restart(victim);
  cluster_->Run(absl::Seconds(7));
  EXPECT_EQ(LoggedMoves(), 1u) << "a shard moved for its load right after the failover";
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  cluster_->Run(absl::Seconds(25));
  EXPECT_EQ(MostOnOneNode(), 1u) << cluster_->Describe();
  ExpectNoMovesFor(absl::Seconds(20));
  StopAndCheck(traffic_);
}

// The other shards go on without both busy nodes (P3.25), so neither finds all replicas in sync.
TEST_P(BusyShardsTest, SpreadOutFromTwoNodesThatAreLeftOut) {
  auto options = SlowTurns();
  options.config.shards = 40;
  options.world.work.turn = absl::Milliseconds(20);
  Start({"a", "b", "c", "d", "e"}, options);
  cluster_->Run(absl::Seconds(3));
  std::map<std::string, size_t> counts;
  std::vector<std::string> quiet;
  const SharedMap map = cluster_->NewestMap();
  for (const auto& [shard, key] : sim::KeysOfAllShards(capnp::typeId<Counter>(), *map, "k")) {
    const std::string node = cluster_->PrimaryOf(CounterId(key));
    if (node > "b") quiet.push_back(key);
    if (node > "b" || ++counts[node] > 3) continue;
    busy_.push_back(key);
    Drive(traffic_, key);
  }
  for (size_t i = 0; i < 400 && LoggedMoves() == 0; ++i) {
    Add(quiet[i % quiet.size()]);
    cluster_->Run(absl::Milliseconds(50));
  }
  for (const std::string node : {"a", "b"})
    EXPECT_TRUE(cluster_->world().log().Contains(node + " is much slower"));
  EXPECT_GT(LoggedMoves(), 0u) << cluster_->Describe();
  StopAndCheck(traffic_);
}

TEST_P(BusyShardsTest, OneBusyShardDoesNotWander) {
  auto options = SlowTurns();
  options.world.work.turn = absl::Milliseconds(30);
  Start({"a", "b", "c"}, options);
  LoadNodeA(1);
  ExpectNoMovesFor(absl::Seconds(30));
  StopAndCheck(traffic_);
}

TEST_P(BusyShardsTest, StayIfTheMovesAreSwitchedOff) {
  auto options = SlowTurns();
  Module& module = *registry_.modules().front();
  std::vector<SettingInfo> table;
  SettingSources sources{{"--move-busy-shards=false"}, {}, nullptr};
  module.AddSettings(table, sources);
  ProgramSetup setup{"test", registry_, options.node};
  ASSERT_TRUE(module.Configure(Settings::Read(table, sources).value(), setup).ok());
  Start({"a", "b", "c"}, options);
  LoadNodeA(3);
  ExpectNoMovesFor(absl::Seconds(20));
  StopAndCheck(traffic_);
}

INSTANTIATE_TEST_SUITE_P(Seeds, BusyShardsTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
