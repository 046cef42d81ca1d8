// Tests of PeerHealth: a late node is given more time to answer, and one that is much later than
// the others again and again is slow.
#include "troupe/actors/replication/peer_health.h"

#include <gtest/gtest.h>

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

// Plays rounds in which kReplica and a third node need these times for their answers. Returns
// whether kReplica is slow afterwards.
bool IsSlowAfter(PeerHealth& health, absl::Time& now, int rounds, int ms, int ms_of_third = 1) {
  for (int i = 0; i < rounds; ++i) {
    health.OnOwnTick(absl::ZeroDuration());
    health.OnFrameAnswered(kReplica, absl::Milliseconds(ms));
    health.OnFrameAnswered(kReplica + 1, absl::Milliseconds(ms_of_third));
    health.Judge(now += absl::Milliseconds(200));
  }
  return health.IsSlow(kReplica, PeerHealth::Kept::kInMemory);
}

TEST(PeerHealth, FindsANodeSlowOnlyIfItIsMuchWorseThanTheOthersForAWhile) {
  PeerHealth health;
  absl::Time now = kStart;
  EXPECT_FALSE(IsSlowAfter(health, now, 50, 90)) << "as with a CPU quota";
  EXPECT_FALSE(IsSlowAfter(health, now, 2, 5000)) << "one long pause";
  EXPECT_FALSE(IsSlowAfter(health, now, 50, 700, 200)) << "all are slow";
  EXPECT_TRUE(IsSlowAfter(health, now, 6, 200));
}

TEST(PeerHealth, ComparesABusyNodeWithOtherBusyOnes) {
  PeerHealth health;
  absl::Time now = kStart;
  const auto is_slow_beside = [&](int ms_of_busy) {
    for (int i = 0; i < 20; ++i) {
      health.OnBatchesAnswered(kReplica + 2, absl::Milliseconds(ms_of_busy));
      if (IsSlowAfter(health, now, 1, 200)) return true;
    }
    return false;
  };
  EXPECT_FALSE(is_slow_beside(200)) << "both lose packets, and the third node is idle";
  EXPECT_TRUE(is_slow_beside(1));
}

TEST(PeerHealth, DoublesTheProbationWithEachRelapse) {
  PeerHealth health;
  absl::Time now = kStart;
  for (int rounds : {10, 20, 40, 80, 160, 160}) {
    EXPECT_TRUE(IsSlowAfter(health, now, 5, 200));
    EXPECT_TRUE(IsSlowAfter(health, now, rounds - 1, 1));
    EXPECT_FALSE(IsSlowAfter(health, now, 1, 1));
  }
}

}  // namespace
}  // namespace troupe
