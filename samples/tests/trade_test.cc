// Searches for bugs in the trade sample.
#include "trade.h"

#include "troupe/testing/fuzzer.h"

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Scenario;

TEST(Trade, NobodySeesHalfOfATrade) {
  Fuzzer fuzzer({.seeds = 15});
  fuzzer.Host<PlayerActor>();
  fuzzer.Host<MarketActor>();
  fuzzer.AtStart([](Scenario& scenario) -> Task<void> {
    for (auto player : scenario.All<Player>()) {
      co_await player.Give("sword", 1);
      co_await player.Give("gold", 100);
    }
  });
  fuzzer.Do("sell", [](Scenario& scenario) -> Task<void> {
    const Player::Ref seller = scenario.Any<Player>(), buyer = scenario.Any<Player>();
    co_await scenario.Any<Market>().Sell(seller, buyer, "sword", 60);
  });
  // Each sword is worth 60, so a whole trade changes nobody's wealth.
  fuzzer.Do("look", [](Scenario& scenario) -> Task<void> {
    auto items = co_await scenario.Any<Player>().Items();
    EXPECT_EQ(items["sword"] * 60 + items["gold"], 160u);
  });
  fuzzer.Run();
}
