#include "counter_actor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "troupe/testing/fuzzer.h"

using ::testing::HasSubstr;
using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Harness;
using troupe::testing::Scenario;

TEST(CounterTest, Adds) {
  Harness harness;
  harness.Host<CounterActor>();
  auto counter = harness.Get<Counter>("visits");
  EXPECT_EQ(harness.Await(counter.Add(2)), 2u);
  EXPECT_THAT(harness.Fails(counter.Add(0)), HasSubstr("nothing to add"));
  EXPECT_EQ(harness.Await(counter.Value()), 2u);
}

// Makes random calls while nodes die, and prints the smallest run in which something goes wrong.
TEST(CounterTest, CountsEachCallOnce) {
  Fuzzer fuzzer;
  fuzzer.Host<CounterActor>();
  fuzzer.AllowError("nothing to add");  // Any other error is reported.
  fuzzer.Do("add", [](Scenario& scenario) -> Task<void> {
    const int64_t by = scenario.Number(0, 100);
    co_await scenario.bounds().Add(by, scenario.Any<Counter>().Add(by));
  });
  fuzzer.Do("read",
            [](Scenario& scenario) -> Task<void> { co_await scenario.Any<Counter>().Value(); });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    uint64_t sum = 0;
    for (auto counter : scenario.All<Counter>()) sum += co_await counter.Value();
    EXPECT_TRUE(scenario.bounds().Allows(sum));
  });
  fuzzer.Run();
}
