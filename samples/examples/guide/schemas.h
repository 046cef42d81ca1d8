// The example of docs/guide/schemas.md: a device's twin, with a map, optionals, a time and a union.
#pragma once

#include "guide.troupe.h"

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
