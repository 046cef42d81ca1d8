// Searches for bugs in the leaderboard sample.
#include "troupe/testing/fuzzer.h"

#define main LeaderboardMain  // The sample is a single file.
#include "../leaderboard/node.cc"
#undef main

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Scenario;

TEST(LeaderboardSample, RanksLikeAMap) {
  using Scores = std::map<std::string, int64_t>;
  const std::vector<std::string> players = {"ann", "bob", "cat", "dan"};
  Fuzzer fuzzer({.clients = 1, .keys = 1, .timeouts = false});
  fuzzer.Host<LeaderboardActor>();
  const auto add = [&](Scenario& scenario) -> Task<void> {
    const std::string player = scenario.OneOf(players);
    const int64_t points = scenario.Number(-3, 5);
    const int64_t score = co_await scenario.Any<Leaderboard>().Add(player, points);
    EXPECT_EQ(score, scenario.model<Scores>()[player] += points);
  };
  fuzzer.Do("add", add, 3);
  fuzzer.Do("remove", [&](Scenario& scenario) -> Task<void> {
    const std::string player = scenario.OneOf(players);
    co_await scenario.Any<Leaderboard>().Remove(player);
    scenario.model<Scores>().erase(player);
  });
  fuzzer.Do("score", [&](Scenario& scenario) -> Task<void> {
    const std::string player = scenario.OneOf(players);
    const int64_t score = co_await scenario.Any<Leaderboard>().Score(player);
    EXPECT_EQ(score, Scores(scenario.model<Scores>())[player]);
  });
  fuzzer.Always([](Scenario& scenario) -> Task<void> {
    const size_t count = scenario.Number(0, 5);
    const auto top = co_await scenario.Any<Leaderboard>().Top(count);
    std::vector<std::pair<int64_t, std::string>> shown, expected;
    for (const auto& place : top.places) shown.emplace_back(place.score, place.player);
    for (const auto& entry : scenario.model<Scores>())
      expected.emplace_back(entry.second, entry.first);
    EXPECT_EQ(top.players, expected.size());
    std::ranges::sort(expected, std::greater());
    expected.resize(std::min(count, expected.size()));
    EXPECT_EQ(shown, expected);
  });
  fuzzer.Run();
}
