// Searches for bugs in the counter sample.
#include "troupe/testing/finder.h"

#define main CounterMain  // The sample is a single file.
#include "../counter/counter.cc"
#undef main

using troupe::Task;
using troupe::testing::Finder;
using troupe::testing::Play;

TEST(CounterSample, CountsEachCallOnce) {
  Finder finder;
  finder.Host<CounterActor>();
  finder.Do("add", [](Play& play) -> Task<void> {
    const auto counter = play.Any<Counter>();
    auto& added = play.tally(counter.key());
    const int64_t by = play.Number(0, 1ll << play.Number(1, 40)), before = added.least();
    const int64_t value = co_await added.Add(by, counter.Add(by));
    EXPECT_GE(value, before + by);
    EXPECT_LE(value, added.most());
  });
  finder.Do("read", [](Play& play) -> Task<void> { co_await play.Any<Counter>().Value(); });
  finder.AtEnd([](Play& play) -> Task<void> {
    for (auto counter : play.All<Counter>())
      EXPECT_TRUE(play.tally(counter.key()).Allows(co_await counter.Value()));
  });
  finder.Run();
}
