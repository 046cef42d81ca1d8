// Tests of reconciliation: a new primary compares the reports of all replicas, and finds the actors
// whose states differ.
#include "troupe/actors/replication/reconciliation.h"

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "some_updates.h"
#include "troupe/actors/replication/follower.h"

namespace troupe {
namespace {

ActorId Named(const std::string& key) { return {7, key}; }

void Put(ActorStore& store, const std::string& key, Version version,
         ActorUpdate::Kind kind = ActorUpdate::Kind::kImage) {
  ASSERT_EQ(store.Apply({}, {.actor = Named(key), .kind = kind, .version = version, .state = key}),
            ActorStore::Outcome::kApplied);
}

// Returns the report that a replica with this store sends to a new primary.
ReplicaReport ReportOf(const ActorStore& store) { return {store.mark(), store.ListAboveMark()}; }

std::vector<ActorId> Differing(const ActorStore& own, const ActorStore& other) {
  return DifferingActors(own, {ReportOf(other)});
}

class Reconciliation : public testing::Test {
 protected:
  // Gives both replicas the same version of the actor "old". Both replicas know that all in-sync
  // replicas have this version.
  Reconciliation() {
    for (ActorStore* store : {&own_, &other_}) {
      Put(*store, "old", {1, 5});
      store->RaiseMark({1, 5});
    }
  }
  ActorStore own_, other_;
};

TEST_F(Reconciliation, LeavesOutWhatBothHold) {
  Put(own_, "a", {1, 6});
  Put(other_, "a", {1, 6});
  EXPECT_TRUE(Differing(own_, other_).empty());
}

TEST_F(Reconciliation, FindsWhatOnlyThePrimaryHas) {
  Put(own_, "a", {1, 6});
  Put(own_, "old", {1, 7});
  EXPECT_EQ(Differing(own_, other_), (std::vector{Named("a"), Named("old")}));
}

TEST_F(Reconciliation, FindsWhatOnlyAnotherReplicaHas) {
  Put(other_, "a", {1, 6});
  Put(other_, "old", {1, 7});
  EXPECT_EQ(Differing(own_, other_), (std::vector{Named("a"), Named("old")}));
}

// Batch numbers start again in each epoch. So the versions {epoch 1, batch 6} and {epoch 2, batch
// 6} are different.
TEST_F(Reconciliation, FindsWhatWasChangedByBatchesOfOneNumberInTwoEpochs) {
  Put(own_, "a", {1, 6});
  Put(other_, "a", {2, 6});
  EXPECT_EQ(Differing(own_, other_), std::vector{Named("a")});
  EXPECT_EQ(Differing(other_, own_), std::vector{Named("a")});
}

TEST_F(Reconciliation, FindsActorsThatOnlyOneOfTheTwoHasErased) {
  Put(other_, "old", {1, 6}, ActorUpdate::Kind::kTombstone);
  EXPECT_EQ(Differing(own_, other_), std::vector{Named("old")});
  EXPECT_EQ(Differing(other_, own_), std::vector{Named("old")});
}

// A report of many actors is sent in several messages.
TEST(ReportAssembly, IsWholeWithAllChunksInOrderAndWithNothingElse) {
  std::vector<Report::Entry> entries;
  for (int i = 0; i < 20000; ++i) entries.push_back({Named(absl::StrCat(i)), {1, 1}});
  const auto chunks = ReportInChunks(3, {1, 0}, entries);
  ASSERT_GT(chunks.size(), 2u);
  ReportAssembly assembly;
  assembly.Begin(3);
  assembly.Take(chunks.back());  // The last chunk comes first.
  EXPECT_FALSE(assembly.whole());
  for (const Report& chunk : chunks) {
    EXPECT_FALSE(assembly.whole());
    Report of_another = chunk;
    of_another.request = 2;
    assembly.Take(of_another);
    assembly.Take(chunk);
    assembly.Take(chunk);  // Each chunk comes twice.
  }
  EXPECT_TRUE(assembly.whole());
  EXPECT_EQ(assembly.report().entries.size(), entries.size());
}

// A new primary's first batch can be huge, because it has the whole state of each actor on which
// the replicas differ. A follower must apply nothing until all chunks of the batch have arrived.
TEST_F(Reconciliation, AReplicaTakesABatchWithAnyNumberOfChunksOnlyAsAWhole) {
  ReplicaState replica(0, 2, {});
  Follower follower(replica);
  replica.Promise(1, 1);
  ReplicaEffects out;
  const ReplicaMessage request{.epoch = 1, .primary = 1, .body = ReportRequest{.request = 1}};
  follower.OnMessage(absl::UnixEpoch(), request, out);
  constexpr uint32_t kChunks = 5000;
  for (uint32_t chunk = 0; chunk < kChunks; ++chunk) {
    ASSERT_EQ(replica.store.size(), 0u);
    const Updates update = UpdatesOf({.actor = Named(std::to_string(chunk)), .version = {1, 1}});
    const Batch batch{{.epoch = 1, .seq = 1, .chunk = chunk, .chunks = kChunks}, update.bytes()};
    follower.OnBatch(absl::UnixEpoch(), batch, out);
    follower.OnBatch(absl::UnixEpoch(), batch, out);  // A duplicate chunk does not count twice.
  }
  EXPECT_EQ(replica.store.size(), kChunks);
}

}  // namespace
}  // namespace troupe
