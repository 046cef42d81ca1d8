// Searches for bugs in the leaderboard sample.
#include "troupe/testing/finder.h"

#define main LeaderboardMain  // The sample is a single file.
#include "../leaderboard/node.cc"
#undef main

using troupe::Task;
using troupe::testing::Finder;
using troupe::testing::Play;

TEST(LeaderboardSample, RanksLikeAMap) {
  using Scores = std::map<std::string, int64_t>;
  const std::vector<std::string> players = {"ann", "bob", "cat", "dan"};
  Finder finder({.clients = 1, .keys = 1, .timeouts = false});
  finder.Host<LeaderboardActor>();
  const auto add = [&](Play& play) -> Task<void> {
    const std::string player = play.OneOf(players);
    const int64_t points = play.Number(-3, 5);
    const int64_t score = co_await play.Any<Leaderboard>().Add(player, points);
    EXPECT_EQ(score, play.model<Scores>()[player] += points);
  };
  finder.Do("add", add, 3);
  finder.Do("remove", [&](Play& play) -> Task<void> {
    const std::string player = play.OneOf(players);
    co_await play.Any<Leaderboard>().Remove(player);
    play.model<Scores>().erase(player);
  });
  finder.Do("score", [&](Play& play) -> Task<void> {
    const std::string player = play.OneOf(players);
    const int64_t score = co_await play.Any<Leaderboard>().Score(player);
    EXPECT_EQ(score, Scores(play.model<Scores>())[player]);
  });
  finder.Always([](Play& play) -> Task<void> {
    const size_t count = play.Number(0, 5);
    const auto top = co_await play.Any<Leaderboard>().Top(count);
    std::vector<std::pair<int64_t, std::string>> shown, expected;
    for (auto place : top.getPlaces())
      shown.emplace_back(place.getScore(), place.getPlayer().cStr());
    for (const auto& entry : play.model<Scores>()) expected.emplace_back(entry.second, entry.first);
    EXPECT_EQ(top.getPlayers(), expected.size());
    std::ranges::sort(expected, std::greater());
    expected.resize(std::min(count, expected.size()));
    EXPECT_EQ(shown, expected);
  });
  finder.Run();
}
