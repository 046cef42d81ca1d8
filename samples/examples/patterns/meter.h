// The application of docs/patterns/inlet.md and outlet.md: usage comes in, and bills go out.
#pragma once

#include "events.troupe.h"
#include "troupe/json/json.h"

class MeterActor final : public Meter::Actor {
  Task<void> Use(int32_t units) override {
    if (units <= 0) throw troupe::Error("the units must be above 0");
    const uint64_t before = state_.units;
    state_.units += units;
    if (state_.units / 1000 == before / 1000) co_return;
    const Bill::Value bill{.meter = context().key(), .units = state_.units};
    context().Tell<Outlet>("bills").Add(bill.meter, troupe::ToJson(bill));
  }
  Task<uint64_t> Total() const override { co_return state_.units; }
};
