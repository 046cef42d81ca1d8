#include "cart.h"
#include "customer.h"
#include "fake_provider.h"
#include "product.h"
#include "purchase.h"
#include "troupe/testing/fuzzer.h"

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Harness;
using troupe::testing::Scenario;

TEST(Shop, RefundsAnOrderThatIsNotShippedInThreeDays) {
  FakeProvider provider;
  Harness harness;
  harness.Host<ProductActor>();
  harness.Host<CartActor>();
  harness.Host<CustomerActor>();
  harness.Host<PurchaseActor>();
  harness.Host<OrderListActor>();
  harness.Provide(ShopConfig());
  harness.FakeProvider([&](const troupe::WebRequest& sent) { return provider.Perform(sent); });

  auto tea = harness.Get<Product>("tea");
  harness.Await(tea.Offer(450, 10));
  harness.Await(harness.Get<Cart>("ann").Add("tea", 2));
  harness.Await(harness.Get<Customer>("ann").Order("1"));
  harness.Advance(absl::Seconds(5));
  harness.AdvanceWallClocks(absl::Hours(71));
  EXPECT_EQ(provider.kept_cents(), 900u);

  harness.AdvanceWallClocks(absl::Hours(2));
  harness.Advance(absl::Seconds(5));
  EXPECT_EQ(provider.kept_cents(), 0u);
  EXPECT_EQ(harness.Await(tea.Look()).stock, 10u);
  const auto page = harness.Await(harness.Get<OrderList>("ann").Page(""));
  EXPECT_EQ(page.orders.at(0).stage, Stage::REFUNDED);
}

std::string AnyOrder(Scenario& scenario) { return scenario.OneOf({"1", "2"}); }

TEST(Shop, LosesNeitherTeaNorMoney) {
  Fuzzer fuzzer({.seeds = 100});
  fuzzer.Host<ProductActor>();
  fuzzer.Host<CartActor>();
  fuzzer.Host<CustomerActor>();
  fuzzer.Host<PurchaseActor>();
  fuzzer.Provide(ShopConfig{.shipping_time = absl::Minutes(45)});  // The clocks jump by an hour.
  fuzzer.FakeProvider([](Scenario& scenario, const troupe::WebRequest& request) {
    return scenario.model<FakeProvider>().Perform(request);
  });

  // What customers and the warehouse do, in any order. They may be too early or too late.
  fuzzer.AtStart([](Scenario& scenario) -> Task<void> {
    co_await scenario.Get<Product>("tea").Offer(450, 100);
  });
  fuzzer.Do("add", [](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Cart>().Add("tea", scenario.Number(1, 30));
  });
  fuzzer.Do("order", [](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Customer>().Order(AnyOrder(scenario));
  });
  fuzzer.Do("ship", [](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Customer>().Shipped(AnyOrder(scenario), "parcel");
  });
  fuzzer.Do("cancel", [](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Customer>().CancelWorkflow(AnyOrder(scenario));
  });
  for (const char* text : {"was never started", "has ended already", "no more signals"})
    fuzzer.AllowError(text);

  // What must be true when all carts have expired and all orders have ended.
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    uint64_t spent = 0;
    for (auto customer : scenario.All<Customer>()) {
      const auto state = co_await scenario.Saved<CustomerState>(customer);
      spent += state.spent;
    }
    const auto tea = co_await scenario.Get<Product>("tea").Look();
    EXPECT_EQ(tea.stock + spent / 450, 100u) << "tea is missing";
    EXPECT_EQ(scenario.model<FakeProvider>().kept_cents(), spent) << "paid, but never shipped";
  });
  fuzzer.Run();
}
