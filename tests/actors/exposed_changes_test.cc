// Tests that no copy of a shard gets an effect without its cause, although actors of one shard call
// each other before their changes are acknowledged (docs/protocol.md P6.24).
#include <gtest/gtest.h>

#include <string>

#include "mutating.h"
#include "replica_cluster.h"
#include "troupe/actors/state/replica_mutations.h"

namespace troupe {
namespace {

// Tests whether replication can send an effect before its cause. Changes the actor "cause", and
// then the actor "effect". "effect" and a large actor are already queued from earlier writes, so
// they fill the next batch first. Returns true if that batch has the change of "effect" but lacks
// the change of "cause".
bool BatchLacksTheCause(const ReplicaMutations& mutations) {
  ReplicaCluster cluster(3, 3, {.mutations = &mutations});
  const CopyId primary = cluster.primary();
  cluster.Write(primary, "effect", "earlier", 1);
  cluster.Write(primary, "large", std::string(kBatchBytesMax, 'x'), 2);
  cluster.Write(primary, "cause", "x", 3);
  cluster.Leader().replica->Expose({7, "cause"}, TurnState::kClosed);
  cluster.Write(primary, "effect", "x", 4);
  ReplicaEffects out;
  cluster.Leader().replica->CollectFor(cluster.now, cluster.Backup(), out);
  return cluster.Words(primary, "effect") == "earlierx" && cluster.Words(primary, "cause") != "x";
}

// Returns true if a copy that is catching up, and could be elected primary, ever has only one of
// two changes that were made together. Each change fills a chunk of the snapshot.
bool LearnerHasAHalf(const ReplicaMutations& mutations) {
  ReplicaCluster cluster(3, 3, {.mutations = &mutations});
  const CopyId primary = cluster.primary();
  cluster.cut_off = {cluster.Backup(0), cluster.Backup(1)};
  cluster.Write(primary, "cause", std::string(kChunkBytes, 'x'), 1);
  cluster.Write(primary, "effect", std::string(kChunkBytes, 'x'), 2);
  for (int i = 0; i < 200 && cluster.entry().elr.empty(); ++i)
    cluster.Advance(absl::Milliseconds(25));
  const CopyId learner = cluster.entry().elr.at(0);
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

TEST(ExposedChanges, GoIntoTheNextBatchEvenIfItIsFull) {
  EXPECT_FALSE(BatchLacksTheCause(kNoMutations));
}

TEST(ExposedChanges, ThatAreLeftForALaterBatchAreFoundOut) {
  REQUIRE_MUTATIONS();
  EXPECT_TRUE(BatchLacksTheCause({.exposed_left_behind = true}));
}

TEST(ExposedChanges, ReachALearnerTogether) { EXPECT_FALSE(LearnerHasAHalf(kNoMutations)); }

TEST(ExposedChanges, ThatReachALearnerOneByOneAreFoundOut) {
  REQUIRE_MUTATIONS();
  EXPECT_TRUE(LearnerHasAHalf({.snapshot_in_parts = true}));
}

}  // namespace
}  // namespace troupe
