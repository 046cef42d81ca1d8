// Searches for bugs in the order sample.
#include "troupe/testing/fuzzer.h"

#define main OrderMain  // The sample is a single file.
#include "../order/node.cc"
#undef main

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Scenario;

TEST(OrderSample, KeepsOnlyTheMoneyOfWhatIsApprovedAndDelivered) {
  struct Orders {
    std::vector<std::string> ids;
    std::map<std::string, uint64_t> prices;
    std::set<std::string> approved;
  };
  Fuzzer fuzzer({.keys = 1, .jump = absl::Hours(73), .power_cuts = true});
  fuzzer.Host<CustomerActor>({.durable = true});
  fuzzer.Host<WalletActor>({.durable = true});
  for (const char* error : {"the balance is too small", "rejected", "not decided in time",
                            "has ended already", "was never started"})
    fuzzer.AllowError(error);
  fuzzer.AtStart(
      [](Scenario& scenario) -> Task<void> { co_await scenario.Any<Wallet>().Deposit(500); });
  fuzzer.Do("order", [](Scenario& scenario) -> Task<void> {
    auto& orders = scenario.model<Orders>();
    const std::string id = orders.ids.emplace_back(scenario.NewId());
    orders.prices[id] = scenario.Number(1, 100);
    co_await scenario.Any<Customer>().Order(id, scenario.Any<Wallet>(), id, orders.prices[id]);
  });
  fuzzer.Do("decide", [](Scenario& scenario) -> Task<void> {
    auto& orders = scenario.model<Orders>();
    if (orders.ids.empty()) co_return;
    const std::string id = scenario.OneOf(orders.ids);
    const bool approved = scenario.Number(0, 1);
    if (approved) orders.approved.insert(id);
    co_await scenario.Any<Customer>().Decide(id, approved);
  });
  fuzzer.Always<WalletState>([](auto state) { EXPECT_LE(state.balance, 500u); });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    auto& orders = scenario.model<Orders>();
    uint64_t money = co_await scenario.Any<Wallet>().Deposit(0);
    const auto customer = co_await scenario.Saved<CustomerState>(scenario.Any<Customer>());
    for (const std::string& item : customer.bought) {
      EXPECT_EQ(orders.approved.erase(item), 1u) << item;
      money += orders.prices[item];
    }
    EXPECT_EQ(money, 500u);
  });
  fuzzer.Run();
}

TEST(OrderSample, TakesAnApprovalForThreeDays) {
  for (const int hours : {71, 73}) {
    troupe::testing::Harness harness;
    harness.Host<CustomerActor>({.durable = true});
    harness.Host<WalletActor>({.durable = true});
    auto customer = harness.Get<Customer>("ann");
    auto wallet = harness.Get<Wallet>("ann");
    harness.Await(wallet.Deposit(30));
    harness.Await(customer.Order("1", wallet, "book", 30));
    harness.Advance(absl::Seconds(5));
    harness.AdvanceWallClocks(absl::Hours(hours));
    if (hours < 72) harness.Await(customer.Decide("1", true));
    harness.Advance(absl::Seconds(5));
    EXPECT_EQ(harness.Await(wallet.Deposit(0)), hours < 72 ? 0u : 30u);
  }
}
