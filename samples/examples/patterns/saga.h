// The example of docs/patterns/saga.md: a trip has a flight, a hotel and a car, or none of them.
#pragma once

#include "patterns.troupe.h"

class VendorActor final : public Vendor::Actor {
  Task<void> Open(uint32_t places) override {
    state_.places = places;
    co_return;
  }
  Task<void> Reserve(std::string booking) override {
    if (state_.bookings.size() >= state_.places)
      throw FullyBooked::Error({.vendor = context().key()});
    state_.bookings.insert(booking);
    co_return;
  }
  Task<void> Release(std::string booking) override {
    state_.bookings.erase(booking);
    co_return;
  }
};

class TravelerActor final : public Traveler::Actor {
 public:
  static Task<std::string> Book(Workflow& flow, Vendor::Ref flight, Vendor::Ref hotel,
                                Vendor::Ref car) {
    const std::string booking = flow.key() + "-" + flow.id();
    co_await flow.Undoable(flight.Reserve(booking), flow.Later(flight).Release(booking));

    // These two do not depend on each other, so both begin before either is awaited.
    auto room = flow.Undoable(hotel.Reserve(booking), flow.Later(hotel).Release(booking));
    auto ride = flow.Undoable(car.Reserve(booking), flow.Later(car).Release(booking));
    co_await room;
    co_await ride;
    co_return booking;
  }
};
