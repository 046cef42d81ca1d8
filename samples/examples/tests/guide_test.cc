// The tests that docs/guide/testing.md shows, and those of the examples that need failures or time.
#include <gmock/gmock.h>

#include "cart.h"
#include "guide/failure.h"
#include "guide/indexes.h"
#include "guide/later.h"
#include "guide/state.h"
#include "product.h"
#include "troupe/testing/fuzzer.h"
#include "troupe/testing/local_node.h"

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Harness;
using troupe::testing::Scenario;

TEST(Product, SellsOnlyWhatItHas) {
  Harness harness;
  harness.Host<ProductActor>();
  auto tea = harness.Get<Product>("tea");
  harness.Await(tea.Offer(450, 3));
  EXPECT_EQ(harness.Await(tea.Take(2)), 900u);
  EXPECT_THAT(harness.Fails(tea.Take(2)), HasSubstr("SoldOut"));
  EXPECT_EQ(harness.Saved<ProductState>(tea).stock, 1u);
}

TEST(Cart, HoldsProductsForHalfAnHour) {
  Harness harness;
  harness.Host<ProductActor>();
  harness.Host<CartActor>();
  harness.Provide(ShopConfig());
  auto tea = harness.Get<Product>("tea");
  harness.Await(tea.Offer(450, 10));
  harness.Await(harness.Get<Cart>("ann").Add("tea", 4));

  harness.AdvanceWallClocks(absl::Minutes(29));
  EXPECT_EQ(harness.Await(tea.Look()).stock, 6u);
  harness.AdvanceWallClocks(absl::Minutes(1));
  EXPECT_EQ(harness.Await(tea.Look()).stock, 10u);
}

TEST(Cart, AsksTheProductForThePrice) {
  Harness harness;
  harness.Host<CartActor>();
  harness.Provide(ShopConfig());
  auto& tea = harness.Fake<Product>("tea");
  auto cart = harness.Get<Cart>("ann");

  tea.On("take", [](uint32_t count) { return count * uint64_t{100}; });
  EXPECT_EQ(harness.Await(cart.Add("tea", 2)).back().cents, 200u);
  EXPECT_THAT(tea.calls(), ElementsAre("take(count = 2)"));

  tea.Fails("take", "the shelf is on fire");
  EXPECT_THAT(harness.Fails(cart.Add("tea", 1)), HasSubstr("the shelf is on fire"));
  EXPECT_EQ(harness.Saved<CartState>(cart).lines.size(), 1u);
}

TEST(Cart, TakesOnceThoughItsNodeDies) {
  Harness harness({.nodes = 3});
  harness.Host<ProductActor>();
  harness.Host<CartActor>();
  harness.Provide(ShopConfig());
  auto tea = harness.Get<Product>("tea");
  auto cart = harness.Get<Cart>("ann");
  harness.Await(tea.Offer(450, 10));

  harness.NextCall(cart, "add").KillsItsNode(absl::Milliseconds(5));
  harness.Await(cart.Add("tea", 2));
  EXPECT_EQ(harness.Calls(cart).size(), 2u);  // The method has run on two nodes.
  EXPECT_EQ(harness.Await(tea.Look()).stock, 8u);
}

class ProductMock : public troupe::testing::Stateless<Product> {
 public:
  MOCK_METHOD(Task<void>, Offer, (uint32_t, uint32_t), (override));
  MOCK_METHOD(Task<uint64_t>, Take, (uint32_t), (override));
  MOCK_METHOD(Task<void>, PutBack, (uint32_t), (override));
  MOCK_METHOD(Task<Product::LookReply>, Look, (), (const, override));
};

TEST(Cart, TakesFromAMock) {
  ProductMock tea;
  EXPECT_CALL(tea, Take(2)).WillOnce([](uint32_t) -> Task<uint64_t> { co_return 900; });
  Harness harness;
  harness.Host<CartActor>();
  harness.Provide(ShopConfig());
  harness.StandIn("tea", tea);
  harness.Await(harness.Get<Cart>("ann").Add("tea", 2));
}

TEST(Product, SellsOnRealSockets) {
  troupe::testing::LocalNode node;
  node.Host<ProductActor>();
  auto tea = node.Get<Product>("tea");
  node.Await(tea.Offer(450, 3));
  EXPECT_EQ(node.Await(tea.Look()).stock, 3u);
}

struct OldTrialActor final : Trial::Actor {
  static Task<void> Run(Workflow& flow) {
    co_await flow.Sleep(absl::Minutes(30));
    flow.Step("end", [](OldTrialActor& self) { self.state_.ended = true; });
  }
};

struct NewTrialActor final : Trial::Actor {
  static Task<void> Run(Workflow& flow) {
    if (flow.Patched("welcome"))
      flow.Step("welcome", [](NewTrialActor& self) { self.state_.welcomed = true; });
    co_await flow.Sleep(absl::Minutes(30));
    flow.Step("end", [](NewTrialActor& self) { self.state_.ended = true; });
  }
};

TEST(Trial, IsEndedByTheNewCode) {
  Harness harness;
  harness.Host<OldTrialActor>();
  auto trial = harness.Get<Trial>("ann");
  harness.Await(trial.Run("1"));

  harness.Update<NewTrialActor>();
  harness.AdvanceWallClocks(absl::Hours(1));
  EXPECT_THAT(harness.StuckWorkflows(), IsEmpty());
  EXPECT_TRUE(harness.Saved<TrialState>(trial).ended);
}

TEST(Trial, SurvivesAnUpdateAtAnyMoment) {
  Fuzzer fuzzer({.seeds = 10});
  fuzzer.Host<OldTrialActor>();
  fuzzer.UpdateTo<NewTrialActor>();
  fuzzer.Do("start", [](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Trial>().Run(scenario.NewId());
  });
  fuzzer.Run();
}

TEST(Auction, EndsThoughItsNodeDies) {
  Harness harness({.nodes = 3});
  harness.Host<AuctionActor>();
  auto vase = harness.Get<Auction>("vase");
  harness.Await(vase.Open(absl::Hours(24)));
  EXPECT_TRUE(harness.Await(vase.Bid("ann", 500)));
  harness.Failover(vase);
  harness.AdvanceWallClocks(absl::Hours(24));
  EXPECT_FALSE(harness.Await(vase.Bid("bob", 900)));
  EXPECT_EQ(harness.Saved<AuctionState>(vase).winner, "ann");
}

TEST(Gauge, LoadsWhatItHasSaved) {
  Harness harness;
  harness.Host<GaugeActor>();
  auto gauge = harness.Get<Gauge>("g");
  for (const int value : {10, 20, 30}) harness.Await(gauge.Measure(value));
  EXPECT_EQ(harness.Await(gauge.Measure(40)), 30);
}

TEST(Ticker, GoesOnWithANewConnectionOnWhicheverNodeItIs) {
  Harness harness({.nodes = 3});
  harness.Host<TickerActor>();
  auto ticker = harness.Get<Ticker>("t");
  for (const char* line : {"line 1", "line 2", "line 2 (stale)", "line 1"})
    EXPECT_EQ(harness.Await(ticker.Poll()), line);
  harness.Failover(ticker);
  EXPECT_EQ(harness.Await(ticker.Poll()), "line 1");
}

TEST(Dispatcher, TakesAParcelBackWhenItsCourierHasEnded) {
  Harness harness;
  harness.Host<DispatcherActor>();
  harness.Fake<Courier>("bob");
  auto dispatcher = harness.Get<Dispatcher>("main");
  auto bob = harness.Get<Courier>("bob");
  harness.Await(dispatcher.Assign("p1", bob));
  EXPECT_THAT(harness.Watched(dispatcher), ElementsAre("Courier/bob"));
  harness.Notify(dispatcher, bob, troupe::Notice::Why::kSuspended, "has a flat tire");
  EXPECT_THAT(harness.Saved<DispatcherState>(dispatcher).waiting, ElementsAre("p1"));
  EXPECT_THAT(harness.Watched(dispatcher), IsEmpty());
  EXPECT_THAT([&] { harness.Notify(dispatcher, bob, troupe::Notice::Why::kErased); },
              ::testing::ThrowsMessage<troupe::Error>(HasSubstr("does not watch Courier/bob")));
}

// Takes the key of its courier as the name of a node.
struct NodeWatcher final : Dispatcher::Actor, troupe::WithWatches {
  Task<void> Assign(std::string, Courier::Ref to) override {
    WatchNode(context(), to.key());
    co_return;
  }
  Task<void> OnNotice(const troupe::Notice& notice) override {
    state_.waiting.push_back(notice.node);
    co_return;
  }
};

TEST(Dispatcher, CanHearOfANode) {
  Harness harness;
  harness.Host<NodeWatcher>();
  harness.Fake<Courier>("a");
  auto dispatcher = harness.Get<Dispatcher>("main");
  harness.Await(dispatcher.Assign("p1", harness.Get<Courier>("a")));
  EXPECT_THAT(harness.Watched(dispatcher), ElementsAre("node a"));
  harness.NotifyNode(dispatcher, "a");
  EXPECT_THAT(harness.Saved<DispatcherState>(dispatcher).waiting, ElementsAre("a"));
}

TEST(Restaurant, ListsAMealUntilItIsDelivered) {
  Harness harness({.nodes = 3});
  harness.Host<MealActor>();
  harness.Host<RestaurantActor>();
  harness.Await(harness.Get<Meal>("m1").Order("roma", 900));
  harness.Advance(absl::Milliseconds(100));
  EXPECT_THAT(harness.Await(harness.Get<Restaurant>("roma").OpenMeals("")).meals,
              ElementsAre("m1"));
  harness.Await(harness.Get<Meal>("m1").Deliver());
  harness.Advance(absl::Milliseconds(100));
  auto open = troupe::Find<Meal>(harness).ByRestaurantAndStatus("roma", MealStatus::OPEN);
  EXPECT_THAT(harness.Await(std::move(open)).keys, IsEmpty());
}
