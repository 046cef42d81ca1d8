// What the pages of docs/patterns say about failures and about time.
#include <gmock/gmock.h>

#include "patterns/game_room.h"
#include "patterns/hot_key.h"
#include "patterns/rate_limiter.h"
#include "patterns/saga.h"
#include "patterns/scheduled_job.h"
#include "patterns/unique_value.h"
#include "product.h"
#include "troupe/testing/fuzzer.h"

using ::testing::ElementsAre;
using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Harness;
using troupe::testing::Scenario;

TEST(Saga, BooksAllOrNothing) {
  Fuzzer fuzzer({.seeds = 15});
  fuzzer.Host<VendorActor>();
  fuzzer.Host<TravelerActor>();
  fuzzer.AtStart([](Scenario& scenario) -> Task<void> {
    for (auto vendor : scenario.All<Vendor>()) co_await vendor.Open(scenario.Number(1, 9));
  });
  fuzzer.Do("book", [](Scenario& scenario) -> Task<void> {
    const auto vendors = scenario.All<Vendor>();
    co_await scenario.Any<Traveler>().Book(scenario.NewId(), vendors[0], vendors[1], vendors[2]);
  });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    const auto flight = co_await scenario.Saved<VendorState>(scenario.All<Vendor>()[0]);
    for (auto vendor : scenario.All<Vendor>()) {
      const auto other = co_await scenario.Saved<VendorState>(vendor);
      EXPECT_EQ(other.bookings, flight.bookings);
    }
  });
  fuzzer.Run();
}

TEST(RateLimiter, StaysEmptyThroughAFailoverAndRefillsWithTime) {
  Harness harness({.nodes = 3});
  harness.Host<RateLimiterActor>();
  auto limiter = harness.Get<RateLimiter>("ann");
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(harness.Await(limiter.Acquire()).allowed);

  harness.Failover(limiter);
  const auto refused = harness.Await(limiter.Acquire());
  EXPECT_FALSE(refused.allowed);

  harness.Advance(refused.retry_after);
  EXPECT_TRUE(harness.Await(limiter.Acquire()).allowed);
  EXPECT_FALSE(harness.Await(limiter.Acquire()).allowed);
}

TEST(ScheduledJob, RunsOnceANightThoughNodesDie) {
  Harness harness({.nodes = 3});
  harness.Host<StockCheckActor>();
  auto& tea = harness.Fake<Product>("tea");
  auto job = harness.Get<StockCheck>("nightly");
  harness.Await(job.Schedule("0 3 * * *", "UTC", {"tea"}));

  for (size_t nights = 1; nights <= 3; ++nights) {
    harness.Failover(job);
    harness.AdvanceWallClocks(absl::Hours(24));
    EXPECT_EQ(tea.calls().size(), nights);
  }
}

TEST(ScheduledJob, SkipsARunWhileTheLastOneGoesOn) {
  Harness harness;
  harness.Host<StockCheckActor>();
  harness.Fake<Product>("tea").Hangs("look");
  auto job = harness.Get<StockCheck>("nightly");
  harness.Await(job.Schedule("0 3 * * *", "UTC", {"tea"}));
  for (int nights = 0; nights < 3; ++nights) harness.AdvanceWallClocks(absl::Hours(24));
  EXPECT_EQ(harness.Saved<StockCheckState>(job).skipped, 2u);
}

TEST(UniqueValue, AgreesWithTheMembers) {
  Fuzzer fuzzer({.seeds = 15});
  fuzzer.Host<MemberActor>();
  fuzzer.Host<EmailIndexActor>();
  fuzzer.Do("set email", [](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Member>().SetEmail(scenario.Any<EmailIndex>().key());
  });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    for (auto member : scenario.All<Member>()) {
      const auto state = co_await scenario.Saved<MemberState>(member);
      for (auto email : scenario.All<EmailIndex>()) {
        const std::string owner = co_await email.Owner();
        EXPECT_EQ(owner == member.key(), email.key() == state.email);
      }
    }
  });
  fuzzer.Run();
}

TEST(HotKey, CountsEachLikeOnce) {
  Fuzzer fuzzer({.seeds = 15});
  fuzzer.Host<LikeStripeActor>();
  fuzzer.Host<LikeTotalActor>();
  fuzzer.Do("like", [](Scenario& scenario) -> Task<void> {
    const auto stripe = scenario.Get<LikeStripe>("cats#" + std::to_string(scenario.Number(0, 3)));
    co_await scenario.bounds().Add(1, stripe.Like());
  });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    const uint64_t likes = co_await scenario.Get<LikeTotal>("cats").Count();
    EXPECT_TRUE(scenario.bounds().Allows(likes));
  });
  fuzzer.Run();
}

TEST(GameRoom, KeepsTheBoardAndTheClockWhenItsNodeDies) {
  Harness harness({.nodes = 3});
  harness.Host<GameActor>();
  harness.Host<troupe::Topic>();
  auto game = harness.Get<Game>("g1");
  const std::string x = harness.Await(game.Join()).ticket;
  harness.Await(game.Join());

  harness.NextCall(game, "move").KillsItsNode();
  EXPECT_EQ(harness.Await(game.Move(x, 4)).cells, "....X....");

  harness.AdvanceWallClocks(absl::Minutes(5));
  EXPECT_EQ(harness.Await(game.Look()).result, "X wins on time");
}
