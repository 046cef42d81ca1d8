// Tests of LearnerFeed and LearnerSlots: copying shards to a node leaves room for all other
// traffic.
#include "troupe/actors/replication/learner_feed.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/learner_slots.h"
#include "troupe/actors/replication/reconciliation.h"
#include "troupe/runtime/random.h"
#include "troupe/runtime/record_store.h"

namespace troupe {
namespace {

constexpr Version kVersion{1, 1};

void Fill(ActorStore& store, int actors, size_t state_bytes) {
  const std::string state(state_bytes, 'x');
  for (int i = 0; i < actors; ++i) {
    const ActorId actor{1, absl::StrCat("a", i)};
    EXPECT_EQ(store.Apply({}, {.actor = actor, .version = kVersion, .state = state}),
              ActorStore::Outcome::kApplied);
  }
}

// A snapshot of a disk that has only the images of one shard.
class ImagesOnDisk final : public RecordReader {
 public:
  absl::Status Scan(std::string_view, std::string_view,
                    const std::function<void(std::string_view, std::string_view)>&,
                    size_t) override {
    return absl::UnimplementedError("the test calls Read()");
  }
  ReadImages Read(const DiskRead& read) {
    ++reads;
    std::string bytes;
    for (const IdRange& range : read.ranges) {
      for (auto at = states.lower_bound(range.first); at != states.lower_bound(range.end); ++at) {
        ActorUpdate{.actor = at->first, .version = kVersion, .state = at->second}.AppendTo(bytes);
        if (bytes.size() >= read.bytes_max) return {Updates(bytes), IdRange::Only(at->first).end};
      }
    }
    return {Updates(bytes)};
  }

  std::map<ActorId, std::string> states;
  int reads = 0;
};

using FedStates = std::vector<std::pair<ActorId, std::string>>;

// Returns the updates of all chunks. A tombstone has the state "erased".
FedStates FeedAll(LearnerFeed& feed, const ActorStore& store, ImagesOnDisk& disk) {
  FedStates out;
  for (bool last = false; !last;) {
    if (feed.WantsRead()) feed.OnRead(disk.Read(feed.NextRead()));
    const Snapshot chunk = feed.Collect({}, store, 1).at(0);
    const size_t before = out.size();
    for (const ActorUpdate& update : chunk.updates) {
      const bool erased = update.kind == ActorUpdate::Kind::kTombstone;
      out.emplace_back(ActorId(update.actor), erased ? "erased" : update.state);
    }
    EXPECT_TRUE(chunk.updates.bytes().size() <= kChunkBytes || out.size() == before + 1);
    last = chunk.last;
    feed.Acknowledge(chunk.chunk + 1);
  }
  return out;
}

TEST(LearnerFeed, ReadsAWholeShardByAFewScans) {
  const auto disk = std::make_shared<ImagesOnDisk>();
  for (int i = 0; i < 20'000; ++i) disk->states[{1, absl::StrCat(i)}] = std::string(100, 'x');
  const ActorStore store;
  LearnerFeed feed(store, 1, std::make_shared<ActorStore::View>(kVersion, disk), {IdRange()});
  EXPECT_TRUE(FeedAll(feed, store, *disk) == FedStates(disk->states.begin(), disk->states.end()));
  EXPECT_EQ(disk->reads, 3);
}

TEST(LearnerFeed, PrefersTheMemoryToTheDiskAndSendsExactlyItsRanges) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    const auto disk = std::make_shared<ImagesOnDisk>();
    const auto view = std::make_shared<ActorStore::View>(Version{1, 2}, disk);
    const auto some_state = [&](char letter) {
      return std::string(random.Below(random.Chance(0.002) ? 2 * kChunkBytes : 900), letter);
    };
    ActorStore store;
    std::vector<IdRange> ranges;
    FedStates expected;
    const double changed = random.Chance(0.5) ? 0.05 : 0.9, cut = seed % 2 == 0 ? 0.001 : 0.9;
    for (int i = 0; i < 6000; ++i) {
      const ActorId actor{1, absl::StrCat(10'000 + i)};
      std::optional<std::string> state;
      if (random.Chance(0.8)) state = disk->states[actor] = some_state('d');
      if (random.Chance(changed)) {
        state.reset();
        if (random.Chance(0.5)) {
          state = some_state('m');
          store.Apply({}, {.actor = actor, .version = {1, 2}, .state = *state});
        } else if (random.Chance(0.5)) {
          state = "erased";
          store.Apply({}, {actor, ActorUpdate::Kind::kTombstone, {1, 2}});
        }
        view->Keep(actor, store.Find(actor));
      }
      if (ranges.empty() || random.Chance(cut)) ranges.push_back({actor, actor});
      if (ranges.back().first == actor && random.Chance(0.3)) {
        ranges.back().first = IdRange::Only(actor).end;
      } else if (state) {
        expected.emplace_back(actor, *state);
      }
      ranges.back().end = IdRange::Only(actor).end;
    }
    LearnerFeed feed(store, 1, view, std::move(ranges));
    store.RaiseMark({1, 2});  // Drops the tombstones.
    EXPECT_TRUE(FeedAll(feed, store, *disk) == expected) << "seed " << seed;
  }
}

TEST(LearnerFeed, GivesNoMoreAtOnceThanAskedForButForOneChunk) {
  ActorStore store;
  Fill(store, 1000, 2000);
  LearnerFeed feed(store, 1, store.OpenView(kVersion), {IdRange()});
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
  Fill(store, 300, 2000);
  LearnerFeed feed(store, 1, store.OpenView(kVersion), {IdRange()});
  const auto before = feed.Collect({}, store, 10 << 20);
  feed.Rewind();
  const auto after = feed.Collect({}, store, 10 << 20);
  ASSERT_EQ(before.size(), after.size());
  for (size_t i = 0; i < before.size(); ++i) {
    EXPECT_EQ(before[i].chunk, after[i].chunk);
    EXPECT_EQ(before[i].updates.bytes(), after[i].updates.bytes());
  }
}

TEST(LearnerFeed, GetsOneRangeForNeighboursOnlyIfNoActorCanLieBetweenThem) {
  const Version newer{1, 3};
  const std::vector<Report::Entry> own{
      {{1, "a"}, newer}, {{1, "c"}, newer}, {{1, "e"}, newer}, {{1, "g"}, newer}};
  const auto ranges = [&](Version mark) {
    std::string out;
    for (const IdRange& range : CompareLearner(own, {{{1, "e"}, newer}}, mark).send)
      absl::StrAppend(&out, range.first.key, range.end.key.substr(0, 1), " ");
    return out;
  };
  EXPECT_EQ(ranges({}), "ac gg ");
  EXPECT_EQ(ranges(kVersion), "aa cc gg ");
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
