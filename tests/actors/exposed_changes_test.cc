// Tests that no replica of a shard gets an effect without its cause, although actors of one shard
// call each other before their changes are acknowledged (docs/protocol.md P6.24).
#include <gtest/gtest.h>

#include <string>

#include "mutating.h"
#include "replica_cluster.h"

namespace troupe {
namespace {

// Returns true if a replica that is catching up, and could be elected primary, ever has only one of
// two changes that were made together. Each change fills a chunk of the snapshot.
bool LearnerHasAHalf() {
  ReplicaCluster cluster(3, 3);
  const ReplicaId primary = cluster.primary();
  cluster.cut_off = {cluster.Follower(0), cluster.Follower(1)};
  cluster.Write(primary, "cause", std::string(kChunkBytes, 'x'), 1);
  cluster.Write(primary, "effect", std::string(kChunkBytes, 'x'), 2);
  for (int i = 0; i < 200 && cluster.entry().elr.empty(); ++i)
    cluster.Advance(absl::Milliseconds(25));
  const ReplicaId learner = cluster.entry().elr.at(0);
  cluster.cut_off.erase(learner);
  bool half = false;
  for (int i = 0; i < 200 && !Contains(cluster.entry().isr, learner); ++i) {
    cluster.now += absl::Milliseconds(10);
    ReplicaEffects out;
    cluster.Leader().replica->Tick(cluster.now, absl::ZeroDuration(), out);
    cluster.Take(primary, out);
    cluster.Collect();
    while (!cluster.network.empty()) {
      cluster.DeliverOne();
      half |= cluster.Words(learner, "cause") != cluster.Words(learner, "effect");
    }
    cluster.ApplyProposed();
  }
  EXPECT_EQ(cluster.Words(learner, "effect").size(), kChunkBytes);
  return half;
}

TEST(ExposedChanges, ReachALearnerTogether) { EXPECT_FALSE(LearnerHasAHalf()); }

TEST(ExposedChanges, ThatReachALearnerOneByOneAreFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kSnapshotInParts);
  EXPECT_TRUE(LearnerHasAHalf());
}

}  // namespace
}  // namespace troupe
