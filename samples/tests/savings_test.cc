// Searches for bugs in the savings sample.
#include "troupe/testing/fuzzer.h"

#define main SavingsMain  // The sample is a single file.
#include "../savings/node.cc"
#undef main

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Scenario;

TEST(SavingsSample, LosesNoMoneyWhenThePowerFails) {
  Fuzzer fuzzer({.power_cuts = true});
  fuzzer.Host<SavingsActor>({.durable = true});
  fuzzer.AllowError("the balance is too small");
  fuzzer.Do("deposit", [](Scenario& scenario) -> Task<void> {
    const auto account = scenario.Any<Savings>();
    const int64_t amount = scenario.Number(0, 1000);
    co_await scenario.bounds(account.key()).Add(amount, account.Deposit(amount));
  });
  fuzzer.Do("withdraw", [](Scenario& scenario) -> Task<void> {
    const auto account = scenario.Any<Savings>();
    const int64_t amount = scenario.Number(0, 1000);
    co_await scenario.bounds(account.key()).Add(-amount, account.Withdraw(amount));
  });
  fuzzer.Always([](Scenario& scenario) -> Task<void> {
    const int64_t balance = co_await scenario.Any<Savings>().Balance();
    EXPECT_GE(balance, 0);
  });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    for (auto account : scenario.All<Savings>()) {
      const uint64_t balance = co_await account.Balance();
      EXPECT_TRUE(scenario.bounds(account.key()).Allows(balance));
      const uint64_t left = co_await account.Withdraw(balance);
      EXPECT_EQ(left, 0u);
    }
  });
  fuzzer.Run();
}
