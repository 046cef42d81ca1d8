// Tests that a method tells two kinds of errors apart: those that the called method throws, and
// those that the framework reports, for example when the called actor cannot be activated.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "errand.troupe.h"
#include "troupe/rpc/status.h"
#include "troupe/testing/harness.h"

namespace {

using ::testing::HasSubstr;
using troupe::IsFromCallee;
using troupe::Task;
using troupe::testing::Harness;

struct World {
  int busy = 0;    // How many calls of Buy() fail as OVERLOADED.
  int locked = 0;  // How many times the shop's activation fails.
  bool closed = false;
  int served = 0;
};

class ShopActor final : public Shop::Actor {
 public:
  explicit ShopActor(World& world) : world_(world) {}

 private:
  Task<void> OnActivate() override {
    if (world_.locked-- > 0) co_await troupe::Fail("the key is broken");
  }
  Task<void> Buy() override {
    ++world_.served;
    if (world_.busy-- > 0) co_await troupe::Fail(kj::Exception::Type::OVERLOADED, "busy");
    if (world_.closed) co_await troupe::Fail("closed for good");
    ++sold_;
  }
  Task<void> Order(std::string shop) override { co_await context().Get<Shop>(shop).Buy(); }
  void Save(ShopState::Builder out) const override { out.setSold(sold_); }
  void Load(ShopState::Reader in) override { sold_ = in.getSold(); }
  World& world_;
  uint64_t sold_ = 0;
};

class ErrandActor final : public Errand::Actor {
  Task<void> Begin() override {
    context().Tell(Self()).Go();
    co_return;
  }
  Task<Errand::LookReply> Look() const override {
    co_return {state_.over, state_.done, state_.refused, state_.error};
  }
  Task<void> Go() override {
    auto call = context().Get<Shop>("s").Buy();
    auto outcome = co_await troupe::Settled(call);
    if (!outcome.ok() && outcome.error().getType() != kj::Exception::Type::FAILED)
      co_await troupe::Fail(kj::cp(outcome.error()));
    state_.over = true;
    state_.done = outcome.ok();
    if (outcome.ok()) co_return;
    state_.refused = IsFromCallee(outcome.error());
    state_.error = troupe::Words(outcome.error());
  }
};

class ErrandTest : public ::testing::Test {
 protected:
  ErrandTest() {
    harness_.Host<ShopActor>([this] { return std::make_unique<ShopActor>(world_); });
    harness_.Host<ErrandActor>();
  }
  Errand::LookReply Run() {
    auto errand = harness_.Get<Errand>("e");
    harness_.Await(errand.Begin());
    for (int i = 0; i < 100 && !harness_.Await(errand.Look()).over; ++i) {
      harness_.Advance(absl::Seconds(1));
    }
    return harness_.Await(errand.Look());
  }

  World world_;
  Harness harness_{{.renewal = troupe::testing::Renewal::kAsInProduction}};
};

TEST_F(ErrandTest, AStepThatMeetsABusyCalleeIsTriedAgain) {
  world_.busy = 2;
  EXPECT_TRUE(Run().done);
  EXPECT_EQ(world_.served, 3);
}

TEST_F(ErrandTest, AStepWhoseCalleeCannotBeginIsTriedAgain) {
  world_.locked = 2;
  EXPECT_TRUE(Run().done);
  EXPECT_EQ(world_.served, 1);
}

TEST_F(ErrandTest, ARefusalIsTheCalleesOwn) {
  world_.closed = true;
  const auto seen = Run();
  EXPECT_TRUE(seen.over);
  EXPECT_FALSE(seen.done);
  EXPECT_TRUE(seen.refused);
  EXPECT_EQ(seen.error, "closed for good");
  EXPECT_EQ(world_.served, 1) << "a step must not be retried after a refusal";
}

TEST_F(ErrandTest, AnErrorTellsWhoSaysSo) {
  auto error = [this](Task<void> call) { return *harness_.ErrorOf(std::move(call)); };
  auto shop = harness_.Get<Shop>("s");
  world_.closed = true;
  EXPECT_TRUE(IsFromCallee(error(shop.Buy())));
  EXPECT_TRUE(IsFromCallee(error(harness_.Get<Shop>("t").Order("s"))))
      << "the second shop must pass the error on";
  const auto cycle = error(harness_.Get<Shop>("t").Order("t"));
  EXPECT_THAT(troupe::Words(cycle), HasSubstr("call cycle"));
  EXPECT_FALSE(IsFromCallee(cycle));
}

}  // namespace
