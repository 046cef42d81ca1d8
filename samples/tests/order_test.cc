// Searches for bugs in the order sample.
#include "troupe/testing/fuzzer.h"

#define main OrderMain  // The sample is a single file.
#include "../order/node.cc"
#undef main

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Scenario;

// Does what provider.py does: each request once for its idempotency key.
class PaymentProvider {
 public:
  troupe::WebAnswer Answer(const troupe::WebRequest& request) {
    const std::string key(troupe::FindHeader(request.headers, "Idempotency-Key"));
    if (!statuses_.contains(key)) statuses_[key] = Perform(request);
    return {.status = statuses_[key], .headers = {}, .body = {}};
  }
  uint64_t kept_cents() const { return kept_cents_; }

 private:
  unsigned Perform(const troupe::WebRequest& request) {
    const uint64_t cents = std::stoull(request.body.substr(request.body.rfind(' ')));
    if (request.url.ends_with("/refunds")) {
      if (charged_.erase(request.body) == 0) return 404;
      kept_cents_ -= cents;
    } else {
      if (cents > 10'000) return 402;
      charged_.insert(request.body);
      kept_cents_ += cents;
    }
    return 201;
  }

  std::map<std::string, unsigned> statuses_;
  std::set<std::string> charged_;  // The bodies of the charges that were not refunded.
  uint64_t kept_cents_ = 0;
};

TEST(OrderSample, KeepsOnlyTheMoneyOfWhatIsApprovedAndDelivered) {
  struct Orders {
    std::vector<std::string> ids;
    std::map<std::string, uint64_t> prices;
    std::set<std::string> approved;
  };
  Fuzzer fuzzer({.keys = 1, .jump = absl::Hours(73), .power_cuts = true});
  fuzzer.Host<CustomerActor>({.durable = true});
  fuzzer.Provide(ShopConfig());
  fuzzer.FakeWeb([](Scenario& scenario, const troupe::WebRequest& request) {
    return scenario.model<PaymentProvider>().Answer(request);
  });
  for (const char* late : {"has ended already", "was never started", "no more signals"})
    fuzzer.AllowError(late);
  fuzzer.Do("order", [](Scenario& scenario) -> Task<void> {
    auto& orders = scenario.model<Orders>();
    const std::string id = orders.ids.emplace_back(scenario.NewId());
    orders.prices[id] = scenario.Number(1, 12'000);
    co_await scenario.Any<Customer>().Order(id, id, orders.prices[id]);
  });
  fuzzer.Do("decide", [](Scenario& scenario) -> Task<void> {
    auto& orders = scenario.model<Orders>();
    if (orders.ids.empty()) co_return;
    const std::string id = scenario.OneOf(orders.ids);
    const bool approved = scenario.Number(0, 1);
    if (approved) orders.approved.insert(id);
    co_await scenario.Any<Customer>().Decide(id, approved);
  });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    auto& orders = scenario.model<Orders>();
    uint64_t delivered_cents = 0;
    const auto customer = co_await scenario.Saved<CustomerState>(scenario.Any<Customer>());
    for (const std::string& item : customer.bought) {
      EXPECT_EQ(orders.approved.erase(item), 1u) << item;
      delivered_cents += orders.prices[item];
    }
    EXPECT_EQ(scenario.model<PaymentProvider>().kept_cents(), delivered_cents);
  });
  fuzzer.Run();
}

TEST(OrderSample, TakesAnApprovalForThreeDays) {
  for (const int hours : {71, 73}) {
    PaymentProvider provider;
    troupe::testing::Harness harness;
    harness.Host<CustomerActor>({.durable = true});
    harness.Provide(ShopConfig());
    harness.FakeWeb([&](const troupe::WebRequest& request) { return provider.Answer(request); });
    auto customer = harness.Get<Customer>("ann");
    harness.Await(customer.Order("1", "book", 30));
    harness.Advance(absl::Seconds(5));
    harness.AdvanceWallClocks(absl::Hours(hours));
    if (hours < 72) harness.Await(customer.Decide("1", true));
    harness.Advance(absl::Seconds(5));
    EXPECT_EQ(provider.kept_cents(), hours < 72 ? 30u : 0u);
  }
}
