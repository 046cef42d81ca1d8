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

TEST(ToldSeen, TakesNoCallAgainAfterItHasForgottenTheActor) {
  ToldSeen seen;
  const auto told = [](uint64_t actor, uint64_t counter) {
    return ToldBy(std::to_string(actor), {1, counter});
  };
  for (size_t i = 1; i <= kToldSeenMax + 2; ++i) EXPECT_TRUE(seen.Take(told(i, 10 * i)));
  EXPECT_EQ(seen.size(), kToldSeenMax);
  EXPECT_FALSE(seen.Take(told(1, 10)));
  EXPECT_FALSE(seen.Take(told(2, 20)));
  EXPECT_TRUE(seen.Take(told(1, 21)));
  EXPECT_TRUE(seen.Take(ToldBy("in another shard", {1, 1}, /*sender=*/2)));
}

}  // namespace
}  // namespace troupe
