// Searches for bugs in the counter sample.
#include "troupe/testing/fuzzer.h"

#define main CounterMain  // The sample is a single file.
#include "../counter/counter.cc"
#undef main

using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Scenario;

TEST(CounterSample, CountsEachCallOnce) {
  Fuzzer fuzzer;
  fuzzer.Host<CounterActor>();
  fuzzer.Do("add", [](Scenario& scenario) -> Task<void> {
    const auto counter = scenario.Any<Counter>();
    auto& added = scenario.bounds(counter.key());
    const int64_t by = scenario.Number(0, 1ll << scenario.Number(1, 40)), before = added.least();
    const int64_t value = co_await added.Add(by, counter.Add(by));
    EXPECT_GE(value, before + by);
    EXPECT_LE(value, added.most());
  });
  fuzzer.Do("read",
            [](Scenario& scenario) -> Task<void> { co_await scenario.Any<Counter>().Value(); });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    for (auto counter : scenario.All<Counter>())
      EXPECT_TRUE(scenario.bounds(counter.key()).Allows(co_await counter.Value()));
  });
  fuzzer.Run();
}
