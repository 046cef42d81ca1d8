// Searches for bugs in the order sample.
#include "troupe/testing/finder.h"

#define main OrderMain  // The sample is a single file.
#include "../order/node.cc"
#undef main

using troupe::Task;
using troupe::testing::Finder;
using troupe::testing::Play;

TEST(OrderSample, KeepsOnlyTheMoneyOfWhatIsApprovedAndDelivered) {
  struct Orders {
    std::vector<std::string> ids;
    std::map<std::string, uint64_t> prices;
    std::set<std::string> approved, rejected, timely;
    std::map<std::string, absl::Time> placed;
    uint64_t total = 0;
  };
  Finder finder({.keys = 1, .jump = absl::Hours(73), .power_cuts = true});
  finder.Host<CustomerActor>();
  finder.Host<WalletActor>();
  finder.AtStart([](Play& play) -> Task<void> { co_await play.Any<Wallet>().Deposit(500); });
  finder.Do("order", [](Play& play) -> Task<void> {
    auto& orders = play.model<Orders>();
    const std::string id = orders.ids.emplace_back(play.NewId());
    orders.total += orders.prices[id] = play.Number(1, 100);
    const absl::Time now = play.WallNow();
    co_await play.Any<Customer>().Order(id, play.Any<Wallet>(), id, orders.prices[id]);
    orders.placed[id] = now;
  });
  finder.Do("decide", [](Play& play) -> Task<void> {
    auto& orders = play.model<Orders>();
    if (orders.ids.empty()) co_return;
    const std::string id = play.OneOf(orders.ids);
    const bool approved = play.Number(0, 1);
    (approved ? orders.approved : orders.rejected).insert(id);
    const bool placed = orders.placed.contains(id);
    co_await play.Any<Customer>().Decide(id, approved);
    if (placed && play.WallNow() < orders.placed[id] + absl::Hours(71)) orders.timely.insert(id);
  });
  finder.Always<WalletState>([](auto state) { EXPECT_LE(state.getBalance(), 500u); });
  finder.AtEnd([](Play& play) -> Task<void> {
    auto& orders = play.model<Orders>();
    uint64_t money = co_await play.Any<Wallet>().Deposit(0);
    const auto customer = co_await play.Saved<CustomerState>(play.Any<Customer>());
    for (auto item : customer.getBought()) {
      EXPECT_EQ(orders.approved.erase(item), 1u) << item.cStr();
      money += orders.prices[item];
      orders.timely.erase(item);
    }
    EXPECT_EQ(money, 500u);
    for (const auto& id : orders.timely)
      EXPECT_TRUE(orders.rejected.contains(id) || orders.total > 500) << id << " is not delivered";
  });
  finder.Run();
}
