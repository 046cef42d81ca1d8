// Searches for bugs in the bank sample.
#include "troupe/testing/finder.h"

#include "../bank/account.h"

using troupe::Task;
using troupe::testing::Finder;
using troupe::testing::Play;

TEST(BankSample, LosesNoMoney) {
  Finder finder;
  finder.Host<AccountActor>();
  finder.Do("deposit", [](Play& play) -> Task<void> {
    const int64_t amount = play.Number(1, 100);
    co_await play.tally().Add(amount, play.Any<Account>().Deposit(amount));
  });
  finder.Do("transfer", [](Play& play) -> Task<void> {
    co_await play.Any<Account>().Transfer(play.Any<Account>(), play.Number(1, 100));
  });
  finder.Always<AccountState>([](auto state) { EXPECT_LT(state.getBalance(), 1'000'000u); });
  finder.AtEnd([](Play& play) -> Task<void> {
    uint64_t sum = 0;
    for (auto account : play.All<Account>()) sum += co_await account.Balance();
    EXPECT_TRUE(play.tally().Allows(sum));
  });
  finder.Run();
}

TEST(BankSample, RefusesOnlyWhatWouldOverdraw) {
  using Balances = std::map<std::string, uint64_t>;
  Finder finder({.seeds = 50, .clients = 1, .timeouts = false});
  finder.Host<AccountActor>();
  finder.Do("deposit and transfer", [](Play& play) -> Task<void> {
    const auto from = play.Get<Account>("payer"), to = play.Any<Account>();
    auto& balances = play.model<Balances>();
    const uint64_t paid_in = play.Number(0, 1000), amount = play.Number(0, 1000);
    const uint64_t before = co_await from.Deposit(paid_in);
    EXPECT_EQ(before, balances["payer"] += paid_in);
    try {
      const uint64_t left = co_await from.Transfer(to, amount);
      EXPECT_EQ(left, balances["payer"] -= amount);
      balances[to.key()] += amount;
    } catch (const Overdrawn::Error& error) {
      EXPECT_GT(amount, before);
      EXPECT_EQ(error.value().missing, amount - before);
    }
  });
  finder.AtEnd([](Play& play) -> Task<void> {
    for (auto account : play.All<Account>())
      EXPECT_EQ(co_await account.Balance(), play.model<Balances>()[account.key()]);
  });
  finder.Run();
}
