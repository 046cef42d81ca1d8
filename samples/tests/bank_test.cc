// Searches for bugs in the bank sample.
#include "troupe/testing/fuzzer.h"

#include "../bank/account.h"

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Scenario;

TEST(BankSample, LosesNoMoney) {
  Fuzzer fuzzer;
  fuzzer.Host<AccountActor>();
  fuzzer.Do("deposit", [](Scenario& scenario) -> Task<void> {
    const int64_t amount = scenario.Number(1, 100);
    co_await scenario.bounds().Add(amount, scenario.Any<Account>().Deposit(amount));
  });
  fuzzer.Do("transfer", [](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Account>().Transfer(scenario.Any<Account>(), scenario.Number(1, 100));
  });
  fuzzer.Always<AccountState>([](auto state) { EXPECT_LT(state.balance, 1'000'000u); });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    uint64_t sum = 0;
    for (auto account : scenario.All<Account>()) sum += co_await account.Balance();
    EXPECT_TRUE(scenario.bounds().Allows(sum));
  });
  fuzzer.Run();
}

TEST(BankSample, RefusesOnlyWhatWouldOverdraw) {
  using Balances = std::map<std::string, uint64_t>;
  Fuzzer fuzzer({.seeds = 50, .clients = 1, .timeouts = false});
  fuzzer.Host<AccountActor>();
  fuzzer.Do("deposit and transfer", [](Scenario& scenario) -> Task<void> {
    const auto from = scenario.Get<Account>("payer"), to = scenario.Any<Account>();
    auto& balances = scenario.model<Balances>();
    const uint64_t paid_in = scenario.Number(0, 1000), amount = scenario.Number(0, 1000);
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
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    for (auto account : scenario.All<Account>())
      EXPECT_EQ(co_await account.Balance(), scenario.model<Balances>()[account.key()]);
  });
  fuzzer.Run();
}
