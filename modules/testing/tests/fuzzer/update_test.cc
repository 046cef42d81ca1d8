// Harness and Fuzzer update a program while it runs.
#include <gmock/gmock.h>

#include "shop.troupe.h"
#include "troupe/testing/fuzzer.h"
#include "troupe/workflows/workflow.h"

namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::FuzzerOptions;
using troupe::testing::Harness;
using troupe::testing::Scenario;
using troupe::testing::Version;

// The second edition confirms an order first. The third does so, too, but behind a marker.
template <uint32_t kEdition>
struct ShopActor final : Shop::Actor {
  static Task<void> Order(Workflow& flow) {
    if (kEdition == 2 || (kEdition == 3 && flow.Patched("confirmations")))
      flow.Step("confirm", [](ShopActor& self) { ++self.state_.confirmed; });
    co_await flow.Sleep(absl::Minutes(30));
    flow.Step("ship", [](ShopActor& self) { ++self.state_.shipped; });
  }
  Task<uint32_t> Edition() const override { co_return kEdition; }
};
using OldShop = ShopActor<1>;
using ShopWithoutMarker = ShopActor<2>;
using NewShop = ShopActor<3>;

TEST(Update, AWaitingOrderIsShippedByTheNewCode) {
  Harness harness;
  harness.Host<OldShop>();
  auto shop = harness.Get<Shop>("berlin");
  harness.Await(shop.Order("1"));
  harness.Update<NewShop>();
  harness.AdvanceWallClocks(absl::Hours(1));
  EXPECT_THAT(harness.StuckWorkflows(), IsEmpty());
  EXPECT_EQ(harness.Saved<ShopState>(shop).shipped, 1u);
}

TEST(Update, AForgottenMarkerMakesAWorkflowStuckUntilTheOldCodeIsBack) {
  Harness harness({.nodes = 3});
  harness.Host<OldShop>();
  auto shop = harness.Get<Shop>("berlin");
  harness.Await(shop.Order("1"));
  harness.Update<ShopWithoutMarker>();
  harness.AdvanceWallClocks(absl::Hours(1));
  EXPECT_THAT(
      harness.StuckWorkflows(),
      ElementsAre(AllOf(HasSubstr("Shop.order \"1\" of Shop/berlin"), HasSubstr("confirm"))));
  harness.Update<OldShop>();
  harness.AdvanceWallClocks(absl::Hours(1));
  EXPECT_THAT(harness.StuckWorkflows(), IsEmpty());
  EXPECT_EQ(harness.Saved<ShopState>(shop).shipped, 1u);
}

TEST(Update, EachNodeRunsItsOwnVersion) {
  Harness harness({.nodes = 3});
  harness.Host<OldShop>();
  auto shop = harness.Get<Shop>("berlin");
  for (const std::string node : {"a", "b", "c"}) {
    harness.UpdateNode(node, Version().Host<NewShop>());
    const bool on_new_node = harness.cluster().PrimaryOf(shop.id()) <= node;
    EXPECT_EQ(harness.Await(shop.Edition()), on_new_node ? 3u : 1u) << node;
  }
}

TEST(Update, ANodeThatIsUnknownOrRefusedIsAnError) {
  Harness harness({.nodes = 3});
  harness.Host<OldShop>();
  const auto says = [](const char* text) {
    return ::testing::ThrowsMessage<troupe::Error>(HasSubstr(text));
  };
  EXPECT_THAT([&] { harness.UpdateNode("z", Version()); }, says("the nodes are: a, b, c"));
  EXPECT_THAT([&] { harness.Update(Version().Host<NewShop>({.memory_only = true})); },
              says("node a does not run the new version"));
}

TEST(Update, AFakeCanStandInForAnActorWithWorkflows) {
  Harness harness;
  auto& fake = harness.Fake<Shop>("berlin");
  harness.Await(harness.Get<Shop>("berlin").Order("1"));
  EXPECT_THAT(fake.calls(), ElementsAre("order(id = \"1\")"));
}

Task<void> PlaceOrder(Scenario& scenario) {
  co_await scenario.bounds().Add(1, scenario.Any<Shop>().Order(scenario.NewId()));
}

TEST(Update, EachOrderIsShippedOnce) {
  Fuzzer fuzzer({.seeds = 10});
  fuzzer.Host<OldShop>();
  fuzzer.UpdateTo<NewShop>();
  fuzzer.Do("order", PlaceOrder);
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    uint32_t shipped = 0;
    for (auto shop : scenario.All<Shop>()) {
      const ShopState::Value state = co_await scenario.Saved<ShopState>(shop);
      shipped += state.shipped;
    }
    EXPECT_TRUE(scenario.bounds().Allows(shipped));
  });
  fuzzer.Run();
}

std::string Search(FuzzerOptions options, std::vector<Version> updates) {
  Fuzzer fuzzer(options);
  fuzzer.Host<OldShop>();
  for (const Version& version : updates) fuzzer.UpdateTo(version);
  fuzzer.Do("order", PlaceOrder);
  return fuzzer.Search();
}

TEST(Update, TheFuzzerFindsAForgottenMarker) {
  EXPECT_THAT(Search({.steps = 8}, {Version::Of<OldShop>(), Version::Of<ShopWithoutMarker>()}),
              AllOf(HasSubstr("a workflow is stuck: Shop.order"), HasSubstr("confirm"),
                    HasSubstr("* node c is updated to version 3")));
}

TEST(Update, TheFuzzerFindsAVersionFromWhichThereIsNoWayBack) {
  EXPECT_THAT(Search({.steps = 8, .rollbacks = true}, {Version::Of<NewShop>()}),
              AllOf(HasSubstr("a workflow is stuck"), HasSubstr("goes back to version 1")));
}

TEST(Update, TheFuzzerFindsAVersionThatTheClusterRefuses) {
  EXPECT_THAT(Search({.steps = 2}, {Version().Host<NewShop>({.memory_only = true})}),
              HasSubstr("node a does not run the new version"));
}

TEST(Update, AScenarioKnowsTheOldestVersion) {
  Fuzzer fuzzer({.seeds = 4, .steps = 12});
  fuzzer.Host<OldShop>();
  fuzzer.UpdateTo<NewShop>();
  fuzzer.Do("ask", [](Scenario& scenario) -> Task<void> {
    const bool updated = scenario.version() == 2;
    const uint32_t edition = co_await scenario.Any<Shop>().Edition();
    EXPECT_TRUE(!updated || edition == 3);
  });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    const uint32_t edition = co_await scenario.Any<Shop>().Edition();
    EXPECT_EQ(edition, scenario.version() == 2 ? 3u : 1u);
  });
  fuzzer.Run();
}

}  // namespace
