// A node for the tests of `troupe actors workflows` and `troupe workflows`.
#include <cstdlib>
#include <stdexcept>

#include "trips.troupe.h"
#include "troupe/actors/main.h"

class TripActor final : public Trip::Actor {
 public:
  static Task<void> Book(Workflow& flow, uint32_t nights) {
    const Hotel::Ref hotel = flow.Get<Hotel>("ritz");
    co_await flow.Undoable(hotel.Reserve(), flow.Later(hotel).Release());
    // A step must not use its Workflow, so this one makes it stuck.
    if (flow.id() == "wrong") flow.Step("mistake", [flow = &flow] { flow->Now(); });
    if (flow.id() == "bug" && std::getenv("TRIPS_BUG") != nullptr)
      throw std::out_of_range("no room");
    for (uint32_t i = 0; i < nights; ++i) flow.Step("night", [] {});
    const auto decision = co_await flow.Receive<Trip::Decide>(absl::Hours(72));
    if (!decision->approved) throw troupe::Error("rejected");
  }
};

class HotelActor final : public Hotel::Actor {
  Task<void> Reserve() override { co_return; }
  Task<void> Release() override { co_return; }
};

int main(int argc, char** argv) {
  return troupe::Main(argc, argv).Host<TripActor>().Host<HotelActor>().Run();
}
