#include "troupe/actors/replication/state_patch.h"

#include <gtest/gtest.h>

#include "replica_cluster.h"
#include "troupe/actors/names/varint.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

std::string NoiseOf(Random& random, size_t size) {
  std::string out(size, '\0');
  for (char& c : out) c = static_cast<char>(random.Next());
  return out;
}

// `numbers` are the size of the new state, and for each piece how many bytes it adds, from where it
// copies, and how many. Only the last piece may add bytes.
std::string PatchOf(std::initializer_list<uint64_t> numbers, const char* added = "") {
  std::string out;
  char bytes[kVarintBytesMax];
  for (const uint64_t number : numbers) out.append(bytes, PutVarint(bytes, number));
  return out + added;
}

TEST(StatePatch, MakesTheLaterStateOfTheEarlierOne) {
  Random random(1);
  std::string before = NoiseOf(random, 20'000);
  int patches = 0;
  for (int i = 0; i < 1000; ++i) {
    std::string after = before;
    for (uint64_t edits = 1 + random.Below(2); edits > 0; --edits) {
      const size_t removed = random.Below(300);
      const size_t added = random.Chance(0.5) ? removed : random.Below(300);
      after.replace(random.Below(after.size() + 1), removed, NoiseOf(random, added));
    }
    if (const auto patch = MakePatch(before, after)) {
      ASSERT_TRUE(PatchFits(before.size(), *patch)) << i;
      ASSERT_EQ(ApplyPatch(before, *patch), after) << i;
      ++patches;
    }
    before = after;
  }
  EXPECT_EQ(patches, 1000);
}

TEST(StatePatch, ChangesTheBytesInPlaceOnlyIfNobodyElseHoldsThem) {
  Random random(1);
  std::string expected = NoiseOf(random, 40'000);
  Row state = std::make_shared<const std::string>(expected);
  int in_place = 0;
  for (int i = 0; i < 500; ++i) {
    const std::string before = expected;
    PatchBuilder patch(before);
    for (size_t end = before.size(); end > 1000; end -= 200) {
      end = random.Below(end - 400) + 200;
      const size_t removed = random.Below(100);
      const std::string added = NoiseOf(random, random.Below(100));
      patch.Splice(std::string_view(before).substr(end, removed), added);
      expected.replace(end, removed, added);
    }
    const Row holder = i % 10 == 0 ? state : nullptr;
    const char* const address = state->data();
    PatchState(patch.Finish().value(), state);
    ASSERT_TRUE(*state == expected) << i;
    ASSERT_TRUE(holder == nullptr || *holder == before) << i;
    in_place += state->data() == address ? 1 : 0;
  }
  EXPECT_GT(in_place, 400);
}

TEST(StatePatch, FitsWhateverBytesRepeatInTheStates) {
  Random random(1);
  const std::string parts[] = {std::string(40, '\0'), NoiseOf(random, 90), NoiseOf(random, 17),
                               "x"};
  const auto make = [&] {
    std::string state;
    for (uint64_t left = random.Below(400); left > 0; --left) state += parts[random.Below(4)];
    return state;
  };
  int patches = 0;
  for (int i = 0; i < 2000; ++i) {
    const std::string before = make(), after = make();
    if (const auto patch = MakePatch(before, after)) {
      ASSERT_TRUE(PatchFits(before.size(), *patch)) << i;
      ASSERT_EQ(ApplyPatch(before, *patch), after) << i;
      ++patches;
    }
  }
  EXPECT_GT(patches, 200);
}

TEST(StatePatch, DoesNotRepeatTheBytesThatMoveBetweenTwoChanges) {
  Random random(1);
  const std::string before = NoiseOf(random, 4000);
  const std::string after = std::string(before).insert(3000, NoiseOf(random, 100)).erase(200, 30);
  EXPECT_LT(MakePatch(before, after).value().size(), 130u);
}

TEST(StatePatch, IsNotMadeForASmallOrAWhollyNewState) {
  Random random(1);
  EXPECT_FALSE(MakePatch(std::string(100, 'a'), std::string(100, 'a')));
  EXPECT_FALSE(MakePatch(NoiseOf(random, 5000), NoiseOf(random, 5000)));
  EXPECT_FALSE(MakePatch("", NoiseOf(random, 5000)));
}

TEST(StatePatch, ThatDoesNotFitIsRefused) {
  EXPECT_TRUE(PatchFits(3, PatchOf({4, 2, 1, 2}, "xy")));
  EXPECT_EQ(ApplyPatch("abc", PatchOf({4, 2, 1, 2}, "xy")), "xybc");
  EXPECT_FALSE(PatchFits(3, PatchOf({4, 2, 1, 2}, "x")));
  EXPECT_FALSE(PatchFits(3, PatchOf({5, 2, 1, 2}, "xy")));
  EXPECT_FALSE(PatchFits(3, PatchOf({4, 2, 2, 2}, "xy")));
  EXPECT_FALSE(PatchFits(3, PatchOf({0, 0, 4, 0})));
  EXPECT_FALSE(PatchFits(3, PatchOf({1, 2, 1, UINT64_MAX}, "xy")));
  EXPECT_FALSE(PatchFits(3, ""));
}

TEST(StatePatch, CannotAddMoreBytesThanItHas) {
  EXPECT_FALSE(PatchFits(3, PatchOf({6, 0, 0, 3, 0, 0, 3})));
  const std::string before(8192, '\0'), after(9000, '\0');
  const auto patch = MakePatch(before, after);
  ASSERT_TRUE(patch && PatchFits(before.size(), *patch));
  EXPECT_EQ(ApplyPatch(before, *patch), after);
}

TEST(StatePatch, GoesToTheReplicasInPlaceOfTheState) {
  ReplicaCluster cluster(3);
  cluster.Write(cluster.primary(), "a", std::string(100'000, 'x'), 1);
  cluster.Run();
  cluster.Write(cluster.primary(), "a", "y", 2);
  cluster.Collect();
  const uint32_t bytes = ReplicaFrame(cluster.network.front().frame).head().batch_bytes;
  EXPECT_GT(bytes, 0u);
  EXPECT_LT(bytes, 1000u);
  cluster.Run();
  EXPECT_EQ(cluster.Words(cluster.Follower(), "a"), std::string(100'000, 'x') + "y");
}

}  // namespace
}  // namespace troupe
