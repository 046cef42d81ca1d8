// Tests the code that docs/guide shows: it compiles, and does what the text around it says.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "guide_actors.h"
#include "troupe/testing/harness.h"

namespace troupe {
namespace {

using guide::MeterActor;
using guide::OrderActor;

class GuideTest : public ::testing::Test {
 protected:
  GuideTest() {
    harness_.Host<OrderActor>();
    harness_.Host<MeterActor>();
  }
  testing::Harness harness_{{.nodes = 3}};
};

TEST_F(GuideTest, AnOrderExpiresThoughItsNodeDies) {
  auto order = harness_.Get<Order>("o1");
  harness_.Await(order.Place("tea"));
  EXPECT_THAT(harness_.Fails(order.Place("coffee")), ::testing::HasSubstr("placed before"));
  harness_.Failover(order);
  EXPECT_EQ(harness_.Await(order.Item()), "tea");
  harness_.AdvanceWallClocks(absl::Hours(24));
  EXPECT_EQ(harness_.Await(order.Item()), "");
  harness_.Await(order.Place("coffee"));
}

TEST_F(GuideTest, AMeterGoesOnWhereItStoppedAndBeginsAgainEachNight) {
  auto meter = harness_.Get<Meter>("m");
  harness_.Await(meter.Measure(10));
  harness_.Await(meter.Measure(20));
  harness_.Await(meter.Close());
  harness_.AdvanceWallClocks(absl::Hours(20));
  EXPECT_EQ(harness_.Await(meter.Average()),
            // After Close(), Average() runs in a new object with the saved state. The reminder is
            // not due yet.
            15u);
  harness_.AdvanceWallClocks(absl::Hours(4));
  EXPECT_EQ(harness_.Await(meter.Average()), 0u);
}

// Hosts the actors as main() would.
TEST(Guide, HostsItsActorsByTheirRules) {
  Registry registry;
  guide::HostAll(registry);
  EXPECT_EQ(registry.Find(capnp::typeId<Meter>())->idle_timeout, absl::Minutes(1));
}

}  // namespace
}  // namespace troupe
