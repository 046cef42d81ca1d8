// Searches for bugs in the chat sample.
#include "troupe/patterns/topic.h"
#include "troupe/testing/fake_sockets.h"
#include "troupe/testing/fuzzer.h"

#include "../chat/room.h"

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Scenario;

TEST(ChatSample, KnowsWhoIsInARoom) {
  troupe::testing::Harness harness({.nodes = 3});
  harness.Host<RoomActor>();
  harness.Host<troupe::Topic>();
  troupe::testing::FakeSockets sockets(harness);
  auto lobby = harness.Get<Room>("lobby");
  for (auto user : {"ann", "bob", "cleo"}) harness.Await(sockets.Join(user, lobby));
  sockets.Leave("bob", lobby);
  sockets.Vanish("cleo");
  EXPECT_EQ(harness.Await(lobby.Look()).users.size(), 2u);

  harness.cluster().Kill("a");
  harness.Advance(absl::Seconds(15));
  EXPECT_EQ(harness.Await(lobby.Look()).users, std::vector<std::string>{"ann"});
}

TEST(ChatSample, ShowsEachLineOnceAndInOneOrder) {
  struct Screen final : Guest::Actor {
    Task<void> Said(std::string, std::string text) override { co_return lines.push_back(text); }
    std::vector<std::string> lines;
  };
  struct Audience {
    std::vector<troupe::Observer<Screen>> screens;
    std::vector<troupe::TopicSubscription> subscriptions;
  };
  Fuzzer fuzzer({.seeds = 50});
  fuzzer.Host<troupe::Topic>();
  fuzzer.AtStart([](Scenario& scenario) -> Task<void> {
    auto& room = scenario.model<Audience>();
    const auto lobby = GetTopic<Guest>(scenario.client(), "lobby");
    while (room.screens.size() < 2) {
      auto joining =
          lobby.Subscribe(room.screens.emplace_back(scenario.client().Observe<Screen>()));
      room.subscriptions.push_back(co_await joining);
    }
  });
  fuzzer.Do("say", [](Scenario& scenario) -> Task<void> {
    const auto lobby = GetTopic<Guest>(scenario.client(), "lobby");
    auto published = lobby.Publish([&](auto& all) { all.Said("ann", scenario.NewId()); });
    co_await scenario.bounds().Add(1, std::move(published));
  });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    auto& screens = scenario.model<Audience>().screens;
    EXPECT_EQ(screens[0]->lines, screens[1]->lines);
    EXPECT_TRUE(scenario.bounds().Allows(screens[0]->lines.size()));
    co_return;
  });
  fuzzer.Run();
}
