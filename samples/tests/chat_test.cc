// Searches for bugs in the chat sample.
#include "troupe/patterns/topic.h"
#include "troupe/testing/fake_sockets.h"
#include "troupe/testing/finder.h"

#include "../chat/room.h"

using troupe::Task;
using troupe::testing::Finder;
using troupe::testing::Play;

TEST(ChatSample, KnowsWhoIsInARoom) {
  troupe::testing::Harness harness({.nodes = 3});
  harness.Host<RoomActor>();
  harness.Host<troupe::Topic>();
  troupe::testing::FakeSockets sockets(harness);
  auto lobby = harness.Get<Room>("lobby");
  for (auto user : {"ann", "bob", "cleo"}) harness.Await(sockets.Enter(user, lobby));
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
    std::vector<troupe::Subscription> subscriptions;
  };
  Finder finder({.seeds = 50});
  finder.Host<troupe::Topic>();
  finder.AtStart([](Play& play) -> Task<void> {
    auto& room = play.model<Audience>();
    const auto lobby = GetTopic<Guest>(play.client(), "lobby");
    while (room.screens.size() < 2) {
      auto joining = lobby.Subscribe(room.screens.emplace_back(play.client().Observe<Screen>()));
      room.subscriptions.push_back(co_await joining);
    }
  });
  finder.Do("say", [](Play& play) -> Task<void> {
    const auto lobby = GetTopic<Guest>(play.client(), "lobby");
    return play.tally()
        .Add(1, lobby.Publish([&](auto& all) { all.Said("ann", play.NewId()); }))
        .AsPromise()
        .ignoreResult();
  });
  finder.AtEnd([](Play& play) -> Task<void> {
    auto& screens = play.model<Audience>().screens;
    EXPECT_EQ(screens[0]->lines, screens[1]->lines);
    EXPECT_TRUE(play.tally().Allows(screens[0]->lines.size()));
    co_return;
  });
  finder.Run();
}
