// Tests of workers that get more calls than they can run (docs/channels.md C20).
#include "troupe/actors/calls/overload.h"
#include "neighbor_fixture.h"
#include "seeds.h"

namespace troupe {
namespace {

class OverloadTest : public NeighborFixture {
 protected:
  static constexpr int kCapacity = 200;  // Calls per second.

  explicit OverloadTest(absl::Duration turn = absl::Seconds(1) / kCapacity, uint32_t shards = 0) {
    auto options = Options();
    options.workers = 1;
    options.world.work = SimWork::Typical();
    options.world.work.turn = turn;
    if (shards > 0) options.config.shards = shards;
    Start({"a"}, options);
  }
  absl::Time Now() { return cluster_->world().machine("client").control().clock().Now(); }

  kj::Promise<void> Call(int actor, bool fail_fast) {
    auto ref = client_->Get<Neighbor>(std::to_string(actor), {.fail_fast = fail_fast});
    auto added =
        backends_ == 0 ? ref.Add(1) : ref.AddMany(absl::StrCat("back", actor % backends_), 1);
    return kj::mv(added).AsPromise().then(
        [this, began = Now()](uint64_t) { answered_.push_back(Now() - began); },
        [this, began = Now()](kj::Exception&& e) {
          EXPECT_EQ(ErrorCodeOf(e), ErrorCode::kBusy);
          EXPECT_THAT(Words(e),
                      ::testing::HasSubstr("has more work than it can do; call again in"));
          refused_.push_back(Now() - began);
        });
  }
  // Offers `rate` calls a second, whatever becomes of them.
  void Offer(int rate, int seconds, int actors) {
    answered_ = refused_ = {};
    for (int i = 0; i < rate * seconds; ++i) {
      open_.push_back(Call(i % actors, /*fail_fast=*/true).eagerlyEvaluate(nullptr));
      cluster_->Run(absl::Seconds(1) / rate);
    }
  }
  static size_t Within(absl::Duration limit, const std::vector<absl::Duration>& times) {
    return std::ranges::count_if(times, [limit](absl::Duration time) { return time <= limit; });
  }

  int backends_ = 0;  // If not 0, each called actor awaits one of so many others.
  std::vector<absl::Duration> answered_, refused_;
  std::vector<kj::Promise<void>> open_;
};

TEST_P(OverloadTest, WhatFitsIsAnsweredSoonAndTheRestIsRefusedAtOnce) {
  for (const auto& [times, actors] : {std::pair{3, 1000}, {10, 1000}, {3, 10}}) {
    Offer(times * kCapacity, 10, actors);
    EXPECT_GE(Within(absl::Milliseconds(200), answered_), 8u * kCapacity) << times << " " << actors;
    EXPECT_EQ(Within(absl::Milliseconds(50), refused_), refused_.size());
    Offer(kCapacity / 2, 1, actors);
    Offer(kCapacity / 2, 1, actors);
    EXPECT_THAT(refused_, ::testing::IsEmpty());
  }
}

TEST_P(OverloadTest, TheBeginningOfAFloodDoesNotPassAsABurst) {
  Offer(10 * kCapacity, 3, 1000);
  EXPECT_LT(std::ranges::max(answered_), absl::Milliseconds(600));
}

class OverloadByLettersTest : public OverloadTest {
 protected:
  OverloadByLettersTest() : OverloadTest(absl::Microseconds(50), 85) {}
};

TEST_P(OverloadByLettersTest, CountsTheOneWayCallsThatWaitInTheirShards) {
  for (int i = 0; i < 3000; ++i) {  // For 9 s. With its letters, each call takes 5 ms.
    auto ref = client_->Get<Neighbor>(std::to_string(i % 500), {.fail_fast = true});
    open_.push_back(ref.TellEach(absl::StrCat("told", i % 10, "/"), 100)
                        .AsPromise()
                        .then([this, began = Now()] { answered_.push_back(Now() - began); })
                        .eagerlyEvaluate([](kj::Exception&&) {}));
    cluster_->Run(absl::Milliseconds(i < 10 ? 100 : 3));
  }
  EXPECT_GE(Within(absl::Milliseconds(200), answered_), 9u * kCapacity * 8 / 10);
  EXPECT_LE(answered_.size(), 9u * kCapacity * 11 / 10) << "the backlog has grown";
}

TEST_P(OverloadTest, CountsTheCallsForWhichMethodsWait) {
  backends_ = 3;
  Offer(3 * kCapacity, 10, 1000);
  const size_t fitting = 10 * kCapacity / 2;  // Each call has two turns.
  EXPECT_GE(answered_.size(), fitting * 8 / 10);
  // The backlog of one of the three may grow, because to wait for one actor is no overload.
  EXPECT_GE(Within(absl::Milliseconds(500), answered_), fitting / 2);
}

TEST_P(OverloadTest, PatientCallersWaitAboutEquallyLong) {
  constexpr int kCallers = 1000;
  std::function<kj::Promise<void>(int)> go_on = [&](int actor) {
    return Call(actor, /*fail_fast=*/false).then([&, actor] { return go_on(actor); });
  };
  for (int i = 0; i < kCallers; ++i) open_.push_back(go_on(i).eagerlyEvaluate(nullptr));
  cluster_->Run(absl::Seconds(30));
  open_.clear();
  EXPECT_THAT(refused_, ::testing::IsEmpty());
  EXPECT_GE(answered_.size(), 27u * kCapacity);
  EXPECT_LT(std::ranges::max(answered_), 2 * absl::Seconds(kCallers) / kCapacity);
}

TEST_P(OverloadTest, NobodyWaitsForCallersThatHaveLeft) {
  for (int i = 0; i < 20 * kCapacity; ++i) {  // In one second.
    open_.push_back(Call(i, /*fail_fast=*/false).eagerlyEvaluate(nullptr));
    cluster_->Run(absl::Milliseconds(50) / kCapacity);
  }
  const auto last = Call(-1, /*fail_fast=*/false).eagerlyEvaluate(nullptr);
  open_.clear();
  answered_.clear();
  cluster_->Run(absl::Milliseconds(2200));
  EXPECT_THAT(answered_, ::testing::SizeIs(1));
}

// All users of a node's HTTP port share its lanes.
TEST_P(OverloadTest, ACallThatFailsFastDoesNotWaitBehindAPatientOneOfItsLane) {
  const auto call = [&](int actor, bool fail_fast) {
    open_.push_back(Call(actor, fail_fast).eagerlyEvaluate(nullptr));
  };
  for (int i = 0; i < 10 * kCapacity; ++i) {  // In half a second.
    call(i, /*fail_fast=*/false);
    cluster_->Run(absl::Milliseconds(50) / kCapacity);
  }
  // More calls than a lane sends at once, so that some have not left when the first comes back.
  constexpr size_t kImpatient = 300;
  call(-1, /*fail_fast=*/false);
  for (size_t i = 1; i < kImpatient; ++i) call(-1, /*fail_fast=*/true);
  cluster_->Run(absl::Milliseconds(200));
  call(-1, /*fail_fast=*/true);  // The lane rests by now.
  call(-1, /*fail_fast=*/false);
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(Within(absl::Milliseconds(100), refused_), kImpatient);
  EXPECT_EQ(refused_.size(), kImpatient);
  EXPECT_EQ(ValueOf("-1"), 2u);
}

TEST_P(OverloadTest, WaitingForOneActorIsNone) {
  Offer(3 * kCapacity, 1, 1);
  EXPECT_THAT(refused_, ::testing::IsEmpty());
}

TEST_P(OverloadTest, AStandingQueueDoesNotMakeItsMethodsFailHalfway) {
  constexpr int kRate = 120, kSeconds = 20;  // A call takes at least 20 ms.
  size_t succeeded = 0;
  for (int i = 0; i < kRate * kSeconds; ++i) {
    auto call = At("front").WithDeadline(absl::Seconds(1)).AddAndLook("back").AsPromise();
    open_.push_back(
        call.then([&](uint64_t) { ++succeeded; }).eagerlyEvaluate([](kj::Exception&&) {}));
    cluster_->Run(absl::Seconds(1) / kRate);
  }
  cluster_->Run(absl::Seconds(2));
  EXPECT_GE(succeeded, 25u * kSeconds);
  EXPECT_LE(ValueOf("back"), succeeded + 5) << "calls have failed after they took effect";
}

TEST(Overload, BelievesThatACallHasWaitedOnlyAtTheTimeThatItWasGiven) {
  for (const auto claim : {wire::Patience::HAS_WAITED, wire::Patience::MAY_HAVE_RUN}) {
    Overload overload;
    absl::Time now = absl::UnixEpoch();
    overload.OnSaturated(now);
    for (int i = 0; i < 500; ++i) overload.OnTurn(now += absl::Milliseconds(5));
    const InboundCall call(CallHeader{.actor = {1, "x"}, .patience = claim}, Payload(),
                           now + absl::Minutes(1), [](CallOutcome&&) {});
    const auto judge = [&](absl::Time at) {
      return overload.Judge(at, call, 200, absl::Seconds(30));
    };
    const auto away = judge(now);
    ASSERT_TRUE(away);
    EXPECT_TRUE(judge(now + *away / 2));
    EXPECT_FALSE(judge(now + *away));
    EXPECT_TRUE(judge(now + *away + absl::Seconds(1)));
  }
}

TEST(Overload, ACallThatAsksEarlyKeepsItsTimeUntilTheWorkerHasBeenIdle) {
  Overload overload;
  absl::Time now = absl::UnixEpoch();
  const auto saturate = [&] {
    overload.OnSaturated(now);
    for (int i = 0; i < 100; ++i) overload.OnTurn(now += absl::Milliseconds(5));
  };
  const auto away = [&](uint64_t actor) {
    const InboundCall call(
        CallHeader{.actor = {actor, "x"}, .patience = wire::Patience::HAS_WAITED}, Payload(),
        now + absl::Minutes(1), [](CallOutcome&&) {});
    return overload.Judge(now, call, 200, absl::Seconds(30)).value();
  };
  saturate();
  for (int i = 1; i <= 4000; ++i) away(i);
  const absl::Time given = now + away(0);
  saturate();
  EXPECT_EQ(now + away(0), given);
  now += absl::Seconds(3);
  saturate();
  EXPECT_LT(away(0), absl::Seconds(1));
}

TEST(Overload, AfterATakeoverCallsThatHaveWaitedElsewhereFormAQueueOfTheirOwn) {
  Overload overload;
  absl::Time now = absl::UnixEpoch();
  overload.OnSaturated(now);
  for (int i = 0; i < 2000; ++i) overload.OnTurn(now += absl::Milliseconds(5));
  auto away_ms = [&, actor = uint64_t{0}](wire::Patience claim) mutable {
    const InboundCall call(CallHeader{.actor = {++actor, "x"}, .patience = claim}, Payload(),
                           now + absl::Minutes(1), [](CallOutcome&&) {});
    return absl::ToDoubleMilliseconds(
        overload.Judge(now, call, 200, absl::Seconds(30)).value_or(absl::Duration()));
  };
  using enum wire::Patience;
  overload.OnTakeover(now);
  EXPECT_EQ(away_ms(HAS_WAITED), 0);
  for (int i = 1; i < 100; ++i) away_ms(HAS_WAITED);
  EXPECT_NEAR(away_ms(HAS_WAITED), 450, 10);
  EXPECT_NEAR(away_ms(WILL_WAIT), 1450, 10);
  now += absl::Minutes(1);
  EXPECT_NEAR(away_ms(HAS_WAITED), 950, 10);
}

INSTANTIATE_TEST_SUITE_P(Seeds, OverloadByLettersTest, ::testing::ValuesIn(SeedsOr(1, 1)));
INSTANTIATE_TEST_SUITE_P(Seeds, OverloadTest, ::testing::ValuesIn(SeedsOr(1, 1)));

}  // namespace
}  // namespace troupe
