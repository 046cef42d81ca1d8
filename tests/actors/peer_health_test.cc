// Tests of PeerHealth: a late node is given more time to answer, and one that is much later than
// the others again and again is slow.
#include "troupe/actors/replication/peer_health.h"

#include <gtest/gtest.h>
#include <random>

#include "start_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kLeast = absl::Milliseconds(300);
constexpr ReplicaId kReplica = 7;

TEST(PeerHealth, WaitNoLessThanAskedForAQuickReplica) {
  PeerHealth times;
  EXPECT_EQ(times.Limit(kStart, kReplica, kLeast), kLeast);
  times.OnAnswer(kStart, kReplica, absl::Milliseconds(1));
  EXPECT_EQ(times.Limit(kStart, kReplica, kLeast), kLeast);
}

TEST(PeerHealth, WaitLongerForAReplicaThatWasSlowLatelyAndForgetIt) {
  PeerHealth times;
  times.OnAnswer(kStart, kReplica, absl::Milliseconds(200));
  times.OnAnswer(kStart + absl::Seconds(1), kReplica, absl::Milliseconds(1));
  EXPECT_EQ(times.Limit(kStart + absl::Seconds(1), kReplica, kLeast), absl::Milliseconds(800));
  EXPECT_EQ(times.Limit(kStart, kReplica + 1, kLeast), kLeast)
      << "only the slow node gets a longer limit";
  for (int second = 6; second < 20; second += 6) {
    times.OnAnswer(kStart + absl::Seconds(second), kReplica, absl::Milliseconds(1));
  }
  EXPECT_EQ(times.Limit(kStart + absl::Seconds(20), kReplica, kLeast), kLeast);
}

TEST(PeerHealth, DoubleTheLimitEachTimeAReplicaWasGivenUpAndAnsweredAfterAll) {
  PeerHealth times;
  times.OnGivenUp(kReplica);
  // Two shards give up waiting for the same node. When the node answers after all, its time limit
  // must be doubled once, not once for each shard.
  times.OnGivenUp(kReplica);
  EXPECT_EQ(times.Limit(kStart, kReplica, kLeast), kLeast)
      << "the node may be dead, so its limit must not grow";
  times.OnAnswer(kStart, kReplica, absl::Milliseconds(1));
  EXPECT_EQ(times.Limit(kStart, kReplica, kLeast), 2 * kLeast);
  times.OnGivenUp(kReplica);
  times.OnAnswer(kStart, kReplica, absl::Milliseconds(1));
  EXPECT_EQ(times.Limit(kStart, kReplica, kLeast), 4 * kLeast);
  EXPECT_EQ(times.Limit(kStart + absl::Minutes(2), kReplica, kLeast), kLeast);
}

TEST(PeerHealth, NeverWaitForLongerThanGossipNeedsToFindADeath) {
  PeerHealth times;
  times.OnAnswer(kStart, kReplica, absl::Seconds(20));
  EXPECT_EQ(times.Limit(kStart, kReplica, kLeast), absl::Seconds(1.5));
  EXPECT_EQ(times.Limit(kStart, kReplica, absl::Seconds(5)), absl::Seconds(5));
}

// What a node does in each round. The times are in milliseconds.
struct Conduct {
  double answer = 1;
  double disk = 1;
  double late = 0;
  int busy_percent = 5;
  bool has_batches = true;
  bool comparable = true;
};

class SlownessTest : public ::testing::Test {
 protected:
  // Plays rounds with the nodes kReplica, kReplica + 1 and so on. The judge does as the last one.
  // Returns whether kReplica is slow afterwards.
  bool PlayAll(int rounds, const std::vector<Conduct>& nodes) {
    using absl::Milliseconds;
    for (int i = 0; i < rounds; ++i) {
      now_ += Milliseconds(200);
      health_.OnOwnTick(now_, Milliseconds(nodes.back().late));
      health_.OnOwnFlush(now_, Milliseconds(nodes.back().disk));
      ReplicaId id = kReplica;
      for (const Conduct& node : nodes) {
        node.has_batches ? health_.OnBatchesAnswered(now_, id, Milliseconds(node.answer))
                         : health_.OnFrameAnswered(now_, id, Milliseconds(node.answer));
        health_.OnReport(id++, {Milliseconds(node.disk), Milliseconds(node.late), node.busy_percent,
                                node.comparable});
      }
      changes_ += health_.Judge(now_, nodes.back().busy_percent).size();
    }
    return health_.IsSlow(kReplica, PeerHealth::Kept::kOnDisk);
  }
  bool Play(int rounds, const Conduct& node) { return PlayAll(rounds, {node, Conduct()}); }
  std::string Cause() const { return NameOf(health_.WhySlow(kReplica).value().cause); }
  bool MustResign() const {
    const HealthReport report = health_.ReportFor(kReplica);
    return report.your_answers || report.your_disk;
  }

  PeerHealth health_;
  absl::Time now_ = kStart;
  size_t changes_ = 0;
};

TEST_F(SlownessTest, FindsANodeSlowOnlyIfItIsMuchWorseThanTheOthersForAWhile) {
  EXPECT_FALSE(Play(50, {.answer = 6, .disk = 6})) << "a little slower";
  EXPECT_FALSE(Play(2, {.answer = 5000})) << "one long pause";
  EXPECT_FALSE(PlayAll(50, {{.answer = 700}, {.answer = 200}})) << "all are slow";
  EXPECT_FALSE(PlayAll(50, {{.disk = 60}, {.disk = 30}}))
      << "a write may wait for the one before it";
  EXPECT_TRUE(Play(6, {.answer = 200}));
}

TEST_F(SlownessTest, WithoutAThirdNodeNoneIsSlow) {
  EXPECT_FALSE(PlayAll(50, std::vector<Conduct>{{.answer = 200}}));
}

TEST_F(SlownessTest, BlamesADiskOnlyForDurableShards) {
  ASSERT_TRUE(Play(8, {.disk = 10}));
  EXPECT_EQ(Cause(), "disk");
  EXPECT_TRUE(MustResign());
  EXPECT_TRUE(health_.WantsFlush());
  EXPECT_FALSE(health_.IsSlow(kReplica, PeerHealth::Kept::kInMemory));
}

TEST_F(SlownessTest, BlamesTheNetworkIfTheNodeIsOnTime) {
  ASSERT_TRUE(Play(8, {.answer = 10, .late = 1}));
  EXPECT_EQ(Cause(), "network");
  EXPECT_TRUE(MustResign());
}

TEST_F(SlownessTest, BlamesTheProcessorIfTheNodeIsLateWithNoMoreWork) {
  ASSERT_TRUE(Play(8, {.answer = 30, .disk = 30, .late = 25}));
  EXPECT_EQ(Cause(), "processor");
  EXPECT_TRUE(MustResign());
}

TEST_F(SlownessTest, ANodeThatIsLateByItsOwnWorkKeepsItsPrimaries) {
  Conduct busy{.answer = 30, .disk = 30, .late = 25, .busy_percent = 90, .has_batches = false};
  EXPECT_FALSE(Play(50, busy)) << "no write waits for it";
  busy.has_batches = true;
  ASSERT_TRUE(Play(8, busy));
  EXPECT_EQ(Cause(), "load");
  EXPECT_FALSE(MustResign());
}

TEST_F(SlownessTest, ComparesABusyNodeWithOtherBusyOnes) {
  const Conduct idle{.has_batches = false};
  EXPECT_FALSE(PlayAll(20, {{.answer = 200}, {.answer = 200}, idle})) << "both lose packets";
  EXPECT_TRUE(PlayAll(20, {{.answer = 200}, {}, idle}));
}

TEST_F(SlownessTest, ExcusesTheWayToAnotherZoneButNothingElse) {
  health_.SetOtherZone(kReplica, "far");
  EXPECT_FALSE(Play(10, Conduct()));
  EXPECT_FALSE(Play(50, {.answer = 200}));
  EXPECT_EQ(changes_, 0u);
  health_.SetOtherZone(kReplica + 1, "far");
  EXPECT_FALSE(PlayAll(50, {{.answer = 80}, {.answer = 80}, {}, {}}));
  EXPECT_TRUE(PlayAll(10, {{.answer = 80}, {}, {}, {}})) << "its neighbour is near";
}

TEST_F(SlownessTest, ExcusesANodeThatGetsSnapshots) {
  EXPECT_FALSE(Play(50, {.answer = 20, .disk = 20, .comparable = false}));
  EXPECT_TRUE(Play(5, {.disk = 200, .comparable = false}));
}

TEST_F(SlownessTest, DelaysThatHitAllNodesByTurnsMakeNoneSlow) {
  std::minstd_rand random(1);
  const auto noise = [&] { return static_cast<double>(random() % 10 < 3 ? random() % 40 : 1); };
  for (int i = 0; i < 18'000; ++i) {
    const Conduct first{noise(), noise()}, second{noise(), noise()};
    PlayAll(1, {first, second});
  }
  EXPECT_EQ(changes_, 0u);
}

TEST_F(SlownessTest, ANodeStaysSlowBetweenBursts) {
  for (const int rounds : {1, 3, 5, 15, 25, 40}) {
    changes_ = 0;
    for (int i = 0; i < 300; i += rounds) {
      Play(rounds, {.disk = 30});
      Play(rounds, Conduct());
    }
    EXPECT_EQ(changes_, 1u) << rounds;
    EXPECT_FALSE(Play(50, Conduct()));
    Play(200, Conduct());
  }
}

TEST_F(SlownessTest, DoublesTheProbationWithEachRelapse) {
  for (int rounds : {10, 20, 40, 80, 160, 160}) {
    EXPECT_TRUE(Play(5, {.answer = 200}));
    EXPECT_TRUE(Play(rounds - 1, Conduct()));
    EXPECT_FALSE(Play(1, Conduct()));
  }
}

}  // namespace
}  // namespace troupe
