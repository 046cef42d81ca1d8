// Searches for bugs in the savings sample.
#include "troupe/testing/finder.h"

#define main SavingsMain  // The sample is a single file.
#include "../savings/node.cc"
#undef main

using troupe::Task;
using troupe::testing::Finder;
using troupe::testing::Play;

TEST(SavingsSample, LosesNoMoneyWhenThePowerFails) {
  Finder finder({.power_cuts = true});
  finder.Host<SavingsActor>();
  finder.Do("deposit", [](Play& play) -> Task<void> {
    const auto account = play.Any<Savings>();
    const int64_t amount = play.Number(0, 1000);
    co_await play.tally(account.key()).Add(amount, account.Deposit(amount));
  });
  finder.Do("withdraw", [](Play& play) -> Task<void> {
    const auto account = play.Any<Savings>();
    const int64_t amount = play.Number(0, 1000);
    co_await play.tally(account.key()).Add(-amount, account.Withdraw(amount));
  });
  finder.Always([](Play& play) -> Task<void> {
    const int64_t balance = co_await play.Any<Savings>().Balance();
    EXPECT_GE(balance, 0);
  });
  finder.AtEnd([](Play& play) -> Task<void> {
    for (auto account : play.All<Savings>()) {
      const uint64_t balance = co_await account.Balance();
      EXPECT_TRUE(play.tally(account.key()).Allows(balance));
      const uint64_t left = co_await account.Withdraw(balance);
      EXPECT_EQ(left, 0u);
    }
  });
  finder.Run();
}
