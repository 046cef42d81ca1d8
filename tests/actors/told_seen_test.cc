// Tests of ToldSeen: a call made with Tell() that arrives again does not run again.
#include "troupe/actors/stateless/told_seen.h"

#include <gtest/gtest.h>

#include <string>

#include "troupe/actors/channels/notes.h"

namespace troupe {
namespace {

ActorCall ToldBy(const std::string& caller, LetterNumber number = {1, 1}, SenderId sender = 1) {
  Letter letter({.caller = ActorId{1, caller}});
  letter.Stamp({sender, number, 0, 0});
  return std::get<ActorCall>(HeaderOf(letter).id);
}

TEST(ToldSeen, TakesOnlyRisingNumbers) {
  ToldSeen seen;
  EXPECT_TRUE(seen.Take(ToldBy("a", {1, 5})));
  EXPECT_FALSE(seen.Take(ToldBy("a", {1, 5})));
  EXPECT_FALSE(seen.Take(ToldBy("a", {1, 1})));
  EXPECT_TRUE(seen.Take(ToldBy("a", {2, 1})));
  EXPECT_FALSE(seen.Take(ToldBy("a", {1, 6})));
}

TEST(ToldSeen, CountsForEachActorAndSenderId) {
  ToldSeen seen;
  EXPECT_TRUE(seen.Take(ToldBy("a", {5, 5})));
  EXPECT_TRUE(seen.Take(ToldBy("b", {1, 1})));
  EXPECT_TRUE(seen.Take(ToldBy("a", {1, 1}, /*sender=*/2)));
  EXPECT_FALSE(seen.Take(ToldBy("a", {5, 5})));
}

TEST(ToldSeen, ForgetsTheActorThatHasBeenSilentLongest) {
  ToldSeen seen;
  for (size_t i = 0; i < kToldSeenMax; ++i) seen.Take(ToldBy(std::to_string(i)));
  // A call of actor "0" arrives again. So actor "1" has now been silent longest, and is forgotten
  // when a new actor makes a call.
  EXPECT_FALSE(seen.Take(ToldBy("0")));
  EXPECT_TRUE(seen.Take(ToldBy("one more")));
  EXPECT_EQ(seen.size(), kToldSeenMax);
  EXPECT_FALSE(seen.Take(ToldBy("0")));
  EXPECT_TRUE(seen.Take(ToldBy("1")));
}

}  // namespace
}  // namespace troupe
