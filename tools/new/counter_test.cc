#include "counter_actor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "troupe/testing/finder.h"

using ::testing::HasSubstr;
using troupe::Task;
using troupe::testing::Finder;
using troupe::testing::Harness;
using troupe::testing::Play;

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
  Finder finder;
  finder.Host<CounterActor>();
  finder.Do("add", [](Play& play) -> Task<void> {
    const int64_t by = play.Number(0, 100);
    co_await play.tally().Add(by, play.Any<Counter>().Add(by));
  });
  finder.Do("read", [](Play& play) -> Task<void> { co_await play.Any<Counter>().Value(); });
  finder.AtEnd([](Play& play) -> Task<void> {
    uint64_t sum = 0;
    for (auto counter : play.All<Counter>()) sum += co_await counter.Value();
    EXPECT_TRUE(play.tally().Allows(sum));
  });
  finder.Run();
}
