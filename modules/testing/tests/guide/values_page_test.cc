// The example of plain values that docs/guide/schemas.md shows, with its test.
#include <gmock/gmock.h>

#include "device.troupe.h"
#include "troupe/testing/harness.h"

namespace {

class DeviceActor final : public Device::Actor {
  Task<void> Report(troupe::Map<std::string, double> values,
                    std::optional<uint8_t> charge) override {
    for (const auto& [sensor, value] : values) state_.values[sensor] = value;
    state_.last_seen = context().Now();
    if (charge) state_.power.set_battery(*charge);
    co_return;
  }
  Task<std::vector<std::string>> Sensors() const override {
    std::vector<std::string> names;
    for (const auto& [sensor, value] : state_.values) names.push_back(sensor);
    co_return names;
  }
  Task<std::optional<absl::Duration>> Silence() const override {
    if (!state_.last_seen) co_return std::nullopt;
    co_return context().Now() - *state_.last_seen;
  }
};

TEST(Device, KeepsItsSensorsAndWhenItWasSeen) {
  troupe::testing::Harness harness;
  harness.Host<DeviceActor>();
  const auto device = harness.Get<Device>("boiler");
  EXPECT_EQ(harness.Await(device.Silence()), std::nullopt);
  harness.Await(device.Report({{"heat", 21.5}}));
  harness.Await(device.Report({{"flow", 3}, {"heat", 22}}, 80));
  harness.Advance(absl::Minutes(10));  // The idle actor is loaded again.
  EXPECT_THAT(harness.Await(device.Sensors()), ::testing::ElementsAre("flow", "heat"));
  EXPECT_GE(harness.Await(device.Silence()), absl::Minutes(9));
}

}  // namespace
