// Tests of ToldSeen: a call made with Tell() that arrives again does not run again.
#include "troupe/actors/stateless/told_seen.h"

#include <gtest/gtest.h>

#include <string>

namespace troupe {
namespace {

ActorCall ToldBy(const std::string& caller, uint64_t turn, uint64_t id, uint64_t lineage = 1) {
  return {.caller = {1, caller}, .id = {0, id}, .told = true, .era = lineage, .number = turn};
}

TEST(ToldSeen, TakesEachCallOfATurnOnce) {
  ToldSeen seen;
  EXPECT_TRUE(seen.Take(ToldBy("a", 1, 1)));
  EXPECT_TRUE(seen.Take(ToldBy("a", 1, 2)));
  EXPECT_FALSE(seen.Take(ToldBy("a", 1, 1)));
  EXPECT_FALSE(seen.Take(ToldBy("a", 1, 2)));
}

TEST(ToldSeen, TakesNothingOfAnEarlierTurn) {
  ToldSeen seen;
  EXPECT_TRUE(seen.Take(ToldBy("a", 1, 1)));
  EXPECT_TRUE(seen.Take(ToldBy("a", 5, 2)));
  EXPECT_FALSE(seen.Take(ToldBy("a", 1, 1)));
  EXPECT_FALSE(seen.Take(ToldBy("a", 5, 2)));
  EXPECT_TRUE(seen.Take(ToldBy("a", 6, 3)));
}

TEST(ToldSeen, CountsTurnsByActorAndLineage) {
  ToldSeen seen;
  EXPECT_TRUE(seen.Take(ToldBy("a", 5, 1)));
  EXPECT_TRUE(seen.Take(ToldBy("b", 1, 1)));
  EXPECT_TRUE(seen.Take(ToldBy("a", 1, 2, /*lineage=*/2)));
  EXPECT_FALSE(seen.Take(ToldBy("a", 6, 3, /*lineage=*/1)));
}

TEST(ToldSeen, ForgetsTheActorThatHasBeenSilentLongest) {
  ToldSeen seen;
  for (size_t i = 0; i < kToldSeenMax; ++i) seen.Take(ToldBy(std::to_string(i), 1, i));
  // A call of actor "0" arrives again. So actor "1" has now been silent longest, and is forgotten
  // when a new actor makes a call.
  EXPECT_FALSE(seen.Take(ToldBy("0", 1, 0)));
  EXPECT_TRUE(seen.Take(ToldBy("one more", 1, 1)));
  EXPECT_EQ(seen.size(), kToldSeenMax);
  EXPECT_FALSE(seen.Take(ToldBy("0", 1, 0)));
  EXPECT_TRUE(seen.Take(ToldBy("1", 1, 1)));
}

}  // namespace
}  // namespace troupe
