// Tests of LearnerFeed and LearnerSlots: copying shards to a node leaves room for all other
// traffic.
#include "troupe/actors/replication/learner_feed.h"

#include <gtest/gtest.h>

#include <set>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/learner_slots.h"

namespace troupe {
namespace {

constexpr Version kVersion{1, 1};

std::vector<Report::Entry> Fill(ActorStore& store, int actors, size_t state_bytes) {
  std::vector<Report::Entry> out;
  for (int i = 0; i < actors; ++i) {
    out.push_back({{1, absl::StrCat("a", i)}, kVersion});
    const std::string state(state_bytes, 'x');
    EXPECT_EQ(store.Apply({}, {.actor = out.back().actor, .version = kVersion, .state = state}),
              ActorStore::Outcome::kApplied);
  }
  std::ranges::sort(out, {}, &Report::Entry::actor);
  return out;
}

TEST(LearnerFeed, GivesNoMoreAtOnceThanAskedForButForOneChunk) {
  ActorStore store;
  LearnerFeed feed(store, 1, store.OpenView(kVersion), Fill(store, 1000, 2000));
  size_t chunks = 0, updates = 0;
  for (bool last = false; !last;) {
    const auto some = feed.Collect({}, store, 1);
    ASSERT_EQ(some.size(), 1u);
    EXPECT_EQ(some[0].chunk, chunks++);
    for (const ActorUpdate& update : some[0].updates) updates += update.state.size() == 2000;
    last = some[0].last;
    feed.Acknowledge(static_cast<uint32_t>(chunks));
  }
  EXPECT_EQ(updates, 1000u);
  EXPECT_GT(chunks, 4u);
  EXPECT_FALSE(feed.HasUnsent());
}

TEST(LearnerFeed, SendsTheSameChunksAgainAfterALostLink) {
  ActorStore store;
  LearnerFeed feed(store, 1, store.OpenView(kVersion), Fill(store, 300, 2000));
  const auto before = feed.Collect({}, store, 10 << 20);
  feed.Rewind();
  const auto after = feed.Collect({}, store, 10 << 20);
  ASSERT_EQ(before.size(), after.size());
  for (size_t i = 0; i < before.size(); ++i) {
    EXPECT_EQ(before[i].chunk, after[i].chunk);
    EXPECT_EQ(before[i].updates.bytes(), after[i].updates.bytes());
  }
}

using Need = LearnerSlots::Need;

std::vector<LearnerSlots::Slot> TakeAll(LearnerSlots& slots, ReplicaId node) {
  std::vector<LearnerSlots::Slot> taken;
  for (ShardId shard = 0; shard < LearnerSlots::kPerNode; ++shard) {
    taken.push_back(slots.Take(node, shard, Need::kToBeWhole));
  }
  return taken;
}

TEST(LearnerSlots, ServeAFewLearnersOfEachNodeAtATime) {
  LearnerSlots slots;
  auto taken = TakeAll(slots, 7);
  for (const auto& slot : taken) EXPECT_NE(slot, nullptr);
  EXPECT_EQ(slots.Take(7, 90, Need::kToBeWhole), nullptr);
  EXPECT_NE(slots.Take(8, 90, Need::kToBeWhole), nullptr) << "each node has its own slots";
  taken.pop_back();
  EXPECT_NE(slots.Take(7, 90, Need::kToBeWhole), nullptr);
}

TEST(LearnerSlots, TellWhoWaitsOfAFreeOneThoseFirstThatAnswerNobody) {
  std::vector<ShardId> told;
  LearnerSlots slots([&](ShardId shard) { told.push_back(shard); });
  auto taken = TakeAll(slots, 7);
  slots.Take(7, 90, Need::kToBeWhole);
  slots.Take(7, 91, Need::kToAnswer);
  taken.pop_back();
  EXPECT_EQ(told, (std::vector<ShardId>{91}));
  taken.push_back(slots.Take(7, 91, Need::kToAnswer));
  taken.pop_back();
  EXPECT_EQ(told, (std::vector<ShardId>{91, 90}));
  taken.clear();
  EXPECT_EQ(told.size(), 2u);
}

}  // namespace
}  // namespace troupe
