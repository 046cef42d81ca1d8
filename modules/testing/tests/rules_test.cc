// Breaks the rules of docs/guide/rules.md that concern the test kit.
#include <gmock/gmock.h>

#include <functional>
#include <memory>
#include <optional>

#include "digger.troupe.h"
#include "troupe/testing/harness.h"
#include "troupe/testing/local_node.h"

namespace rules {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;
using troupe::testing::Harness;

std::function<void(troupe::ActorContext&)> in_method;

class CarelessDigger final : public Digger::Actor {
  Task<uint64_t> Dig(uint32_t depth) override { co_return depth; }
  Task<void> DigHere(uint32_t) override { co_return in_method(context()); }
  Task<void> DigLater(uint32_t, uint32_t) override {
    auto work = context().Offload([self = Self()] { (void)self.Dig(1); });
    co_await work;
  }
  Task<void> BreakSpade() override {
    co_await context().Offload([this] { context().Now(); });
  }
  Task<void> Rest(uint32_t milliseconds) const override {
    co_await context().Sleep(absl::Milliseconds(milliseconds));
  }
};

TEST(HarnessRules, OffloadedWorkGetsTheErrorsOfARealNode) {
  Harness harness;
  harness.Host<CarelessDigger>();
  const auto digger = harness.Get<Digger>("a");
  EXPECT_THAT(harness.Fails(digger.BreakSpade()),
              HasSubstr("context() was used on another thread"));
  EXPECT_THAT(harness.Fails(digger.DigLater(0, 0)), HasSubstr("on another thread than its own"));
}

TEST(HarnessRules, ASecondEventLoopIsRefusedAndTheFirstGoesOn) {
  Harness harness;
  harness.Host<CarelessDigger>();
  const auto digger = harness.Get<Digger>("a");
  {
    Harness second;
    second.Host<CarelessDigger>();
    EXPECT_THAT([&] { second.Get<Digger>("a"); },
                ThrowsMessage<troupe::Error>(HasSubstr("only one Harness")));
    troupe::testing::LocalNode third;
    third.Host<CarelessDigger>();
    EXPECT_THROW(third.Get<Digger>("a"), troupe::Error);
  }
  EXPECT_EQ(harness.Await(digger.Dig(3)), 3u);
}

TEST(HarnessRules, AnActorCannotUseAwait) {
  Harness harness;
  harness.Host<CarelessDigger>();
  const auto other = harness.Get<Digger>("b");
  in_method = [&](auto&) { harness.Await(other.Dig(1)); };
  EXPECT_THAT(harness.Fails(harness.Get<Digger>("a").DigHere(0)), HasSubstr("use co_await"));
  EXPECT_EQ(harness.Await(other.Dig(3)), 3u);
}

TEST(HarnessRules, RefsAndCallsMayOutliveTheHarness) {
  auto harness = std::make_unique<Harness>();
  harness->Host<CarelessDigger>();
  const auto digger = harness->Get<Digger>("a");
  std::optional<Digger::Tell> told;
  in_method = [&](troupe::ActorContext& context) { told = context.Tell<Digger>("b"); };
  harness->Await(digger.DigHere(0));
  auto open = digger.Rest(5000);
  harness->Advance(absl::Seconds(1));
  harness = nullptr;
  Harness next;
  next.Host<CarelessDigger>();
  EXPECT_THAT(next.Fails(digger.Dig(1)), HasSubstr("the client has ended"));
  EXPECT_THAT([&] { told->Dig(1); }, ThrowsMessage<troupe::Error>(HasSubstr("been deactivated")));
}

}  // namespace
}  // namespace rules
